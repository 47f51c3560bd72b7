package command

import (
	"bytes"
	"fmt"
	"io"

	"cube/api"
	"cube/command/cli"
)

func readSecret(s *cli.Session, name string) (value []byte, err error) {
	if terminal, ok := cli.TerminalOf(s.Stdin); ok {
		value, err = cli.PromptSecret(terminal, s.Stderr, fmt.Sprintf("Value for %s: ", name))
	} else {
		value, err = io.ReadAll(io.LimitReader(s.Stdin, api.MaxSecretSize+1))
	}
	if err != nil {
		return nil, cli.PlainPathError(err)
	}
	singleLineWithNewline := len(value) > 0 && bytes.IndexByte(value, '\n') == len(value)-1
	if singleLineWithNewline {
		fmt.Fprintln(s.Stderr, "Note: the value ends with a newline. To avoid this, use printf instead of echo")
	}
	return value, api.CheckSecretValue(value)
}
