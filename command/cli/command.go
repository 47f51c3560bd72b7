package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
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
	SecretArg   bool   // Like Namespaced, but also adds the namespace to the first argument, a secret or certificate.
	// JobArg is like SecretArg for a job or a task. Package command also looks it up in the directory's project.
	JobArg bool
	Scope  Scope // of that argument
	// DefaultsToProject makes the directory's job the first argument if there is none.
	DefaultsToProject bool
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
	// Hint returns a sentence for a user who has typed another tool's command, or "". It is called after a failure,
	// with the flag that was refused, if any, and the arguments before it. It may be nil.
	Hint func(ctx context.Context, s *Session, refusedFlag string, args []string) string
}

// Summary implements Runner.
func (c *Command) Summary() string { return c.Synopsis }

// Execute implements Runner. It parses the arguments, runs the command, prints any error and returns the exit code.
func (c *Command) Execute(args []string) int {
	s := &Session{Meta: c.Meta, errorCode: cmp.Or(c.ErrorCode, ExitError)}
	typed, err := c.parse(s, args)
	if err == nil {
		err = c.checkArguments(typed)
	}
	positional := slices.Clone(typed)
	if err == nil {
		err = c.qualifyArgument(s, positional)
	}
	if err != nil {
		fmt.Fprintf(c.Meta.Stderr, "Error: %s\nFor help, run 'cube %s -h'\n", Printable(c.usageError(s, typed, err)),
			c.Name)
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
		return ExitOK
	}
	code := s.Report(err)
	var isResult ExitCode
	if errors.As(err, &isResult) || ctx.Err() != nil {
		return code
	}
	if hint := c.hint(s, "", typed); hint != "" {
		fmt.Fprintln(s.Stderr, Printable(hint))
	}
	return code
}

// usageError describes a mistake in the command line, and what the user may have meant.
func (c *Command) usageError(s *Session, args []string, err error) string {
	refused := &flagError{}
	errors.As(err, &refused)
	hint := c.hint(s, refused.name, args)
	if hint == "" && refused.nearest != "" {
		hint = "Did you mean -" + refused.nearest + "?"
	}
	if hint == "" {
		return err.Error()
	}
	return err.Error() + ". " + hint
}

func (c *Command) hint(s *Session, refusedFlag string, args []string) string {
	if c.Hint == nil {
		return ""
	}
	return c.Hint(c.Meta.Context, s, refusedFlag, args)
}

// HasFlag reports whether the command accepts a flag.
func (c *Command) HasFlag(name string) bool { return c.flagSet(new(GeneralFlags)).Lookup(name) != nil }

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

// parse sets the flags and the namespace, and returns the other arguments.
func (c *Command) parse(s *Session, args []string) ([]string, error) {
	f := c.flagSet(&s.Flags)
	flags, positional, err := reorder(f, args, c.takesCommand())
	if err != nil {
		return positional, err
	}
	if err := setFlags(f, flags); err != nil {
		return nil, err
	}
	return positional, c.selectNamespace(s)
}

func (c *Command) takesCommand() bool { return strings.Contains(c.Args, "-- ") }

func (c *Command) checkArguments(args []string) error {
	if err := c.checkCount(len(args)); err != nil {
		return err
	}
	for i, a := range args {
		commandArgument := c.takesCommand() && i >= 2 // The first two are the target and the command's name.
		if a == "" && !commandArgument {
			return errors.New("arguments must not be empty")
		}
	}
	return nil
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
