package command

import (
	"flag"
	"fmt"

	"cube/api"
)

// session holds the state of a single command invocation.
type session struct {
	*Meta
	style     style
	general   generalFlags
	errorCode int       // exit code to use on error
	typedName string    // the first argument of a command with jobArg, without the namespace that was added
	explainer Explainer // nil unless the command has called ExplainWith
}

// Explainer knows what the user wrote, where the servers only saw a file that the command generated from it.
type Explainer interface {
	// Relocate replaces the positions in an error or a warning with those that the user knows.
	Relocate(message string) string
	// Hint prints what to do about an error, if it knows. The error itself has been printed.
	Hint(s *session, err error)
}

// ExplainWith passes the errors and warnings that the session prints from now on through e.
func (s *session) ExplainWith(e Explainer) { s.explainer = e }

func (s *session) relocate(message string) string {
	if s.explainer == nil {
		return message
	}
	return s.explainer.Relocate(message)
}

// generalFlags are the flags shared by all commands. Offline commands omit -address.
type generalFlags struct {
	address string
	noColor bool
	consent api.Consent

	namespace         string // from -namespace or CUBE_NAMESPACE; "" if neither is set
	explicitNamespace bool   // -namespace is set
}

func (g *generalFlags) declare(f *flag.FlagSet, offline bool) {
	if !offline {
		f.StringVar(&g.address, "address", "",
			"`Address` of the agent: http://host:port, host:port or unix:///path. Default: the CUBE_ADDR environment variable, your latest login, or http://127.0.0.1:5555.")
	}
	f.BoolVar(&g.noColor, "no-color", false,
		"Disable colored output. You can also set the NO_COLOR environment variable.")
}

// cluster returns a client for the agent.
func (s *session) cluster() (api.Cluster, error) {
	address := s.general.address
	if address == "" {
		address = s.Getenv("CUBE_ADDR")
	}
	cluster, err := s.Connect(address)
	if err != nil {
		return nil, failed(err, "connecting")
	}
	return cluster, nil
}

// width returns the width of the terminal, or 0 if there is none.
func (s *session) width() int {
	columns, _, ok := s.Size()
	if !ok {
		return 0
	}
	return columns
}

func (s *session) print(text string) { fmt.Fprint(s.Stdout, text) }

// printTable prints t, truncated to fit the terminal. The -verbose flag disables truncation, because truncated IDs are
// useless.
func (s *session) printTable(f format, t *table) {
	width := s.width()
	if f.verbose {
		width = 0
	}
	s.print(t.render(s.style, width))
}

// section prints a blank line followed by a heading.
func (s *session) section(title string) { s.print("\n" + s.style.heading(title) + "\n") }
