package command

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/cli"

	"cube/internal/version"
)

// Main runs the CLI and returns the exit code. args must not include the program name.
func Main(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	m := newMeta(stdin, stdout, stderr)
	out := &checkedWriter{Writer: stdout}
	m.Stdout = out
	m.Version = version.Number
	m.Connect = m.connect
	m.addAgentCommands()
	code := m.main(args)
	if out.err != nil && code == exitOK {
		fmt.Fprintf(stderr, "Error writing output: %s\n", printable(out.err.Error()))
		return exitError
	}
	return code
}

// checkedWriter records write errors so that the command fails if its output is lost, for example because the disk is
// full.
type checkedWriter struct {
	io.Writer
	mu  sync.Mutex // guards err
	err error
}

func (w *checkedWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil {
		w.mu.Lock()
		w.err = err
		w.mu.Unlock()
	}
	return n, err
}

func (m *Meta) main(args []string) int {
	if m.rejectTokenArguments(args) {
		return exitError
	}
	commands := m.commands()
	if len(args) > 0 && args[0] == "help" {
		// Treat `cube help run` as `cube run -help`, like go, git and docker do.
		args = append(slices.Clone(args[1:]), "-help")
	}
	if len(args) == 0 {
		args = []string{"-help"}
	}
	if n, ok := m.isGroupName(commands, args); ok {
		args = append(n, "-help")
	}
	c := &cli.CLI{
		Name:           "cube",
		Version:        "Cube " + m.Version,
		Args:           args,
		Commands:       commands,
		HiddenCommands: []string{hiddenSupervise, hiddenEdge},
		Autocomplete:   true,
		HelpFunc:       topHelp(append(commonCommands(), "agent")),
		HelpWriter:     m.Stdout,
		ErrorWriter:    m.Stderr,
	}
	first := c.Subcommand()
	if first != "" && commands[first] == nil {
		unknownCommand(m, "", args[slices.Index(args, first):], topCommands(commands))
		return exitError
	}
	code, err := c.Run()
	if err != nil {
		fmt.Fprintf(m.Stderr, "Error: %s\n", printable(oneLine(err)))
		return exitError
	}
	return code
}

// oneLine flattens a multi-error into a single line. Installing autocompletion can return one error per shell.
func oneLine(err error) string {
	var several interface{ WrappedErrors() []error }
	if !errors.As(err, &several) {
		return err.Error()
	}
	var texts []string
	for _, e := range several.WrappedErrors() {
		texts = append(texts, e.Error())
	}
	return strings.Join(texts, "; ")
}
