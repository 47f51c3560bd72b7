package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"github.com/posener/complete"
)

// runner is implemented by everything that can be invoked: a command, a group of commands or a hidden command.
type runner interface {
	// Summary returns a short description for lists of commands.
	Summary() string
	// Help returns the help text, without a trailing newline.
	Help() string
	// Execute runs the command with the arguments that follow its name, and returns the exit code.
	Execute(args []string) int
}

// command is a single CLI command, such as `cube task run`.
type command struct {
	meta        *Meta
	name        string // full name, such as "task run"
	args        string // argument placeholders for the usage line, such as "<file>"
	min, max    int    // min and max bound the number of arguments. A max of -1 means no limit.
	synopsis    string
	description string // long help text, wrapped when printed
	example     string // usage example, printed verbatim in the help text
	offline     bool   // Offline commands don't contact an agent, so they have no -address flag.
	namespaced  bool   // The command accepts -namespace and CUBE_NAMESPACE.
	jobArg      bool   // Like namespaced, but also adds the namespace to the first argument.
	secretArg   bool   // Like jobArg, but the argument is the name of a secret or certificate.
	// mayLoseData and replacesCopy add the flags for api.Consent.
	mayLoseData, replacesCopy bool
	// readsInput is set for commands that read files or standard input. A blocked read can't be canceled, so these
	// commands keep the default Ctrl-C behavior until they call Meta.Interrupt.
	readsInput bool
	// errorCode overrides the exit code for errors, which defaults to 1.
	errorCode int
	flags     func(*flag.FlagSet)
	run       func(ctx context.Context, s *session, args []string) error
	predict   func(*Meta) complete.Predictor // provides shell completion for arguments
}

// Summary implements runner.
func (c *command) Summary() string { return c.synopsis }

// Execute implements runner. It parses the arguments, runs the command, prints any error and returns the exit code.
func (c *command) Execute(args []string) int {
	s := &session{Meta: c.meta, errorCode: cmp.Or(c.errorCode, exitError)}
	positional, err := c.parse(&s.general, args)
	if err == nil {
		err = c.applyNamespace(s, positional)
	}
	if err != nil {
		fmt.Fprintf(c.meta.Stderr, "Error: %s\nFor help, run 'cube %s -h'\n", printable(err.Error()), c.name)
		return s.errorCode
	}
	s.style = s.Meta.styleFor(s.general.noColor)
	ctx := c.meta.Context
	if !c.readsInput {
		var stop context.CancelFunc
		ctx, stop = c.meta.Interrupt(ctx)
		defer stop()
	}
	err = c.run(ctx, s, positional)
	if err == nil {
		s.updateLoginServers(ctx)
	}
	return s.report(err)
}

func (c *command) flagSet(g *generalFlags) *flag.FlagSet {
	f := flag.NewFlagSet(c.name, flag.ContinueOnError)
	f.SetOutput(io.Discard)
	g.declare(f, c.offline)
	if c.usesNamespace() {
		g.declareNamespace(f)
	}
	c.declareConsent(f, &g.consent)
	if c.flags != nil {
		c.flags(f)
	}
	return f
}

func (c *command) parse(g *generalFlags, args []string) ([]string, error) {
	f := c.flagSet(g)
	takesCommand := strings.Contains(c.args, "-- ")
	flags, positional, err := reorder(f, args, takesCommand)
	if err != nil {
		return nil, err
	}
	if err := f.Parse(flags); err != nil {
		return nil, err
	}
	if err := c.checkCount(len(positional)); err != nil {
		return nil, err
	}
	for i, a := range positional {
		if a == "" && (i < 2 || !takesCommand) {
			return nil, errors.New("arguments must not be empty")
		}
	}
	return positional, nil
}

// checkCount checks the number of arguments.
func (c *command) checkCount(n int) error {
	switch {
	case n < c.min:
		return fmt.Errorf("missing argument: this command requires %s", c.args)
	case c.max == 0 && n > 0:
		return errors.New("this command takes no arguments")
	case c.max > 0 && n > c.max:
		return fmt.Errorf("too many arguments: this command takes only %s", c.args)
	}
	return nil
}
