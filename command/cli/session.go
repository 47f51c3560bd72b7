package cli

import (
	"flag"
	"fmt"
	"strings"

	"cube/api"
)

// Session holds the state of a single command invocation.
type Session struct {
	*Meta
	Style     Style
	Flags     GeneralFlags
	errorCode int       // exit code to use on error
	TypedName string    // the first argument of a command with JobArg, without the namespace that was added
	InProject bool      // that argument was found through the working directory
	explainer Explainer // nil unless the command has called ExplainWith

	Brief    bool      // leave out routine steps; see Begin and LogRoutine
	activity *activity // nil unless Begin is showing one
}

// Explainer relates the servers' messages to the files that the user wrote. A command needs one if it submits a
// generated file, as it does for a Compose project.
type Explainer interface {
	// Position returns the place that the user knows for a position in a file.
	Position(at api.ErrorDetail) string
	// Hint prints what to do about an error, if it knows. The error itself has been printed.
	Hint(s *Session, err error)
}

// ExplainWith passes the errors and warnings that the session prints from now on through e.
func (s *Session) ExplainWith(e Explainer) { s.explainer = e }

// errorText returns err's message, with the positions that the user knows. It leaves out the generated file's lines.
func (s *Session) errorText(err error) string {
	details := api.DetailsOf(err)
	if s.explainer == nil || len(details) == 0 {
		return err.Error()
	}
	var lines []string
	for _, d := range details {
		lines = append(lines, s.explainer.Position(d)+": "+d.Message)
	}
	return strings.Join(lines, "\n")
}

// warningText is like errorText for a warning.
func (s *Session) warningText(w api.Problem) string {
	if s.explainer != nil && w.InFile != nil {
		w.Summary = s.explainer.Position(*w.InFile) + ": " + w.InFile.Message
	}
	return w.Line()
}

// GeneralFlags are the flags shared by all commands. Offline commands omit -address.
type GeneralFlags struct {
	Address string
	noColor bool
	Consent api.Consent

	Namespace         string // from -namespace or CUBE_NAMESPACE; "" if neither is set
	ExplicitNamespace bool   // -namespace is set
}

func (g *GeneralFlags) declare(f *flag.FlagSet, offline bool) {
	if !offline {
		f.StringVar(&g.Address, "address", "",
			"`Address` of the agent: http://host:port, host:port or unix:///path. Default: the CUBE_ADDR environment variable, your latest login, or http://127.0.0.1:5555.")
	}
	f.BoolVar(&g.noColor, "no-color", false,
		"Disable colored output. You can also set the NO_COLOR environment variable.")
}

// Cluster returns a client for the agent.
func (s *Session) Cluster() (api.Cluster, error) {
	address := s.Flags.Address
	if address == "" {
		address = s.Getenv("CUBE_ADDR")
	}
	cluster, err := s.Connect(address)
	if err != nil {
		return nil, Failed(err, "connecting")
	}
	return cluster, nil
}

// Width returns the width of the terminal, or 0 if there is none.
func (s *Session) Width() int {
	columns, _, ok := s.Size()
	if !ok {
		return 0
	}
	return columns
}

// Print writes text to standard output as it is.
func (s *Session) Print(text string) { fmt.Fprint(s.Stdout, text) }

// PrintAdvice prints a paragraph. In a terminal, its lines break between words, and not within a quoted command.
func (s *Session) PrintAdvice(text string) { s.Print(s.wrapped(text) + "\n") }

// PrintItem is like PrintAdvice for a paragraph that follows a prefix, such as "  - ". Its lines align behind that.
func (s *Session) PrintItem(prefix, text string) {
	if width := s.Width(); width > len(prefix) {
		text = strings.Join(WrapAdvice(text, width-len(prefix)), "\n"+strings.Repeat(" ", len(prefix)))
	}
	s.Print(prefix + text + "\n")
}

func (s *Session) wrapped(text string) string {
	if s.Width() == 0 {
		return text
	}
	return strings.Join(WrapAdvice(text, s.Width()), "\n")
}

// PrintTable prints t, truncated to fit the terminal. The -verbose flag disables truncation, because truncated IDs are
// useless.
func (s *Session) PrintTable(f Format, t *Table) {
	width := s.Width()
	if f.Verbose {
		width = 0
	}
	s.Print(t.Render(s.Style, width))
}

// Section prints a blank line followed by a heading.
func (s *Session) Section(title string) { s.Print("\n" + s.Style.Heading(title) + "\n") }
