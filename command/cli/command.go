package cli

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

// Runner is implemented by everything that can be invoked: a command, a group of commands or a hidden command.
type Runner interface {
	// Summary returns a short description for lists of commands.
	Summary() string
	// Help returns the help text, without a trailing newline.
	Help() string
	// Execute runs the command with the arguments that follow its name, and returns the exit code.
	Execute(args []string) int
}

// Command is a single CLI command, such as `cube task run`.
type Command struct {
	Meta        *Meta
	Name        string // full name, such as "task run"
	Args        string // argument placeholders for the usage line, such as "<file>"
	Min, Max    int    // Min and Max bound the number of arguments. A Max of -1 means no limit.
	Synopsis    string
	Description string // long help text, wrapped when printed
	Example     string // usage example, printed verbatim in the help text
	Offline     bool   // Offline commands don't contact an agent, so they have no -address flag.
	Namespaced  bool   // The command accepts -namespace and CUBE_NAMESPACE.
	JobArg      bool   // Like Namespaced, but also adds the namespace to the first argument.
	SecretArg   bool   // Like JobArg, but the argument is the name of a secret or certificate.
	// MayLoseData and ReplacesCopy add the flags for api.Consent.
	MayLoseData, ReplacesCopy bool
	// ReadsInput is set for commands that read files or standard input. A blocked read can't be canceled, so these
	// commands keep the default Ctrl-C behavior until they call Meta.Interrupt.
	ReadsInput bool
	// ErrorCode overrides the exit code for errors, which defaults to 1.
	ErrorCode int
	Flags     func(*flag.FlagSet)
	Run       func(ctx context.Context, s *Session, args []string) error
	Predict   func(*Meta) complete.Predictor // provides shell completion for arguments
}

// Summary implements Runner.
func (c *Command) Summary() string { return c.Synopsis }

// Execute implements Runner. It parses the arguments, runs the command, prints any error and returns the exit code.
func (c *Command) Execute(args []string) int {
	s := &Session{Meta: c.Meta, errorCode: cmp.Or(c.ErrorCode, ExitError)}
	positional, err := c.parse(&s.Flags, args)
	if err == nil {
		err = c.applyNamespace(s, positional)
	}
	if err != nil {
		fmt.Fprintf(c.Meta.Stderr, "Error: %s\nFor help, run 'cube %s -h'\n", Printable(err.Error()), c.Name)
		return s.errorCode
	}
	s.Style = s.Meta.styleFor(s.Flags.noColor)
	ctx := c.Meta.Context
	if !c.ReadsInput {
		var stop context.CancelFunc
		ctx, stop = c.Meta.Interrupt(ctx)
		defer stop()
	}
	err = c.Run(ctx, s, positional)
	if err == nil {
		s.updateLoginServers(ctx)
	}
	return s.Report(err)
}

func (c *Command) flagSet(g *GeneralFlags) *flag.FlagSet {
	f := flag.NewFlagSet(c.Name, flag.ContinueOnError)
	f.SetOutput(io.Discard)
	g.declare(f, c.Offline)
	if c.usesNamespace() {
		g.declareNamespace(f)
	}
	c.declareConsent(f, &g.Consent)
	if c.Flags != nil {
		c.Flags(f)
	}
	return f
}

func (c *Command) parse(g *GeneralFlags, args []string) ([]string, error) {
	f := c.flagSet(g)
	takesCommand := strings.Contains(c.Args, "-- ")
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
		commandArgument := takesCommand && i >= 2 // The first two are the target and the command's name.
		if a == "" && !commandArgument {
			return nil, errors.New("arguments must not be empty")
		}
	}
	return positional, nil
}

// checkCount checks the number of arguments.
func (c *Command) checkCount(n int) error {
	switch {
	case n < c.Min:
		return fmt.Errorf("missing argument: this command requires %s", c.Args)
	case c.Max == 0 && n > 0:
		return errors.New("this command takes no arguments")
	case c.Max > 0 && n > c.Max:
		return fmt.Errorf("too many arguments: this command takes only %s", c.Args)
	}
	return nil
}
