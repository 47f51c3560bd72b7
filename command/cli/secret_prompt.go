package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"cube/api"
)

// PromptSecret reads one line without echoing it. It uses raw mode, so that Ctrl-C doesn't leave echo turned off.
func PromptSecret(terminal *os.File, out io.Writer, prompt string) ([]byte, error) {
	before, err := term.MakeRaw(int(terminal.Fd()))
	if err != nil {
		return nil, err
	}
	defer func() { _ = term.Restore(int(terminal.Fd()), before) }()
	fmt.Fprint(out, prompt)
	defer fmt.Fprint(out, "\r\n")
	const ctrlC, ctrlD, ctrlU, backspace = 3, 4, 21, 127
	var line []rune
	in := bufio.NewReaderSize(terminal, api.MaxSecretSize)
	for len(line) <= api.MaxSecretSize {
		r, _, err := in.ReadRune()
		endOfLine := r == '\r' || r == '\n'
		switch {
		case err != nil:
			return nil, err
		case r == ctrlC || r == ctrlD:
			return nil, context.Canceled
		case endOfLine && in.Buffered() > 1: // One more byte may be the \n of a \r\n.
			return nil, errors.New("the prompt accepts only one line. Pass longer values on standard input")
		case endOfLine:
			return []byte(string(line)), nil
		case r == backspace || r == '\b':
			line = line[:max(0, len(line)-1)]
		case r == ctrlU:
			line = nil
		default:
			line = append(line, r)
		}
	}
	return []byte(string(line)), nil
}
