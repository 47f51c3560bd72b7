package command

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"cube/command/cli"
	"cube/internal/lib/version"
	"cube/internal/protocol/identity"
)

// Main runs the CLI and returns the exit code. args must not include the program name.
func Main(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	m := cli.NewMeta(stdin, stdout, stderr)
	out := &checkedWriter{Writer: stdout}
	m.Stdout = out
	m.GuardTerminals()
	m.Version = version.Number
	m.Connect = m.ConnectWithCredentials
	addAgentCommands(m)
	code := Run(m, args)
	if out.err != nil && code == cli.ExitOK {
		fmt.Fprintf(stderr, "Error writing output: %s\n", cli.Printable(out.err.Error()))
		return cli.ExitError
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

// Unwrap is for cli.FileOf.
func (w *checkedWriter) Unwrap() io.Writer { return w.Writer }

func (w *checkedWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil {
		w.mu.Lock()
		w.err = err
		w.mu.Unlock()
	}
	return n, err
}

// Run runs a command line without the program name, and returns the exit code.
func Run(m *cli.Meta, args []string) int {
	if rejectTokenArguments(m, args) {
		return cli.ExitError
	}
	commands := allCommands(m)
	if len(args) > 0 && args[0] == "help" {
		// Treat `cube help run` as `cube run -help`, like go, git and docker do.
		args = append(slices.Clone(args[1:]), "-help")
	}
	if len(args) == 0 {
		args = []string{"-help"}
	}
	line := parseCommandLine(commands, args)
	c := commands[line.name]
	switch {
	case m.Getenv("COMP_LINE") != "": // Ignore the arguments that Bash passes during completion.
		printCompletions(m, commands)
	case line.name != "" && c == nil && line.misplaced != "": // The name may be that flag's value.
		fmt.Fprintf(m.Stderr, "Error: flags must come after the command: move %s\nFor help, run 'cube -h'\n",
			cli.Printable(line.misplaced))
		return cli.ExitError
	case line.name != "" && c == nil:
		unknownCommand(m, "", append([]string{line.name}, line.args...))
		return cli.ExitError
	case line.version:
		fmt.Fprintln(m.Stdout, "Cube "+m.Version)
	case line.help && c == nil:
		fmt.Fprint(m.Stdout, topHelp(commands))
	case line.install || line.uninstall:
		if err := setUpCompletion(line); err != nil {
			fmt.Fprintf(m.Stderr, "Error: %s\n", cli.Printable(oneLine(err)))
			return cli.ExitError
		}
	case c == nil:
		fmt.Fprint(m.Stderr, topHelp(commands))
		return cli.ExitNoCommand
	default:
		return runCommand(m, commands, line)
	}
	return cli.ExitOK
}

// runCommand runs an existing command or prints its help.
func runCommand(m *cli.Meta, commands map[string]cli.Runner, line commandLine) int {
	_, isGroup := commands[line.name].(*commandGroup)
	switch {
	case line.misplaced != "" && !line.help:
		fmt.Fprintf(m.Stderr, "Error: flags must come after the command: move %s\n\n%s", cli.Printable(line.misplaced),
			commandHelp(commands, line.name))
		return cli.ExitError
	case line.help, isGroup && len(line.args) == 0:
		fmt.Fprint(m.Stdout, commandHelp(commands, line.name))
		return cli.ExitOK
	}
	return commands[line.name].Execute(line.args)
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

// rejectTokenArguments prints an error and returns true if the command line contains a token.
func rejectTokenArguments(m *cli.Meta, args []string) bool {
	found := slices.ContainsFunc(args, identity.ContainsToken)
	if found {
		fmt.Fprintln(m.Stderr, "Error: tokens are not allowed in arguments, because other users can see them: use CUBE_TOKEN or CUBE_TOKEN_FILE")
	}
	return found
}
