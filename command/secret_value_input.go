package command

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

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
	noteStrayBytes(s, "the value", value)
	return value, api.CheckSecretValue(value)
}

// noteStrayBytes points out what editors and shells add to a value. A secret is stored exactly as given.
func noteStrayBytes(s *cli.Session, what string, value []byte) {
	note := func(text string) { fmt.Fprintf(s.Stderr, "Note: %s %s\n", what, text) }
	startsWith := func(mark string) bool { return bytes.HasPrefix(value, []byte(mark)) }
	singleLine := bytes.IndexByte(value, '\n') == len(value)-1
	switch {
	case slices.ContainsFunc([]string{"\uFEFF", "\xff\xfe", "\xfe\xff"}, startsWith):
		note("starts with a byte order mark, and may be UTF-16, as PowerShell writes it. It is stored that way. To avoid this, save it as UTF-8 without the mark")
	case bytes.Contains(value, []byte("\r\n")) && utf8.Valid(value):
		note("has Windows line ends (CRLF), and is stored with them")
	case len(value) > 0 && singleLine:
		note("ends with a newline. To avoid this, use printf instead of echo")
	case !bytes.Equal(bytes.Trim(value, " \t\r"), value) && utf8.Valid(value):
		note("starts or ends with white space, and is stored with it")
	}
}
