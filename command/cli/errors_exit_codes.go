package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"cube/api"
)

// Exit codes. Scripts depend on them.
const (
	ExitOK        = 0
	ExitError     = 1
	ExitNotPlaced = 2   // the job was submitted, but not everything is running
	ExitNoCommand = 127 // the arguments contain no command
	// ExitInterrupted is what a shell reports after Ctrl-C. It is for a command that had to clean up first.
	ExitInterrupted = 130
)

// failure wraps an error with the action that failed.
type failure struct {
	action string
	err    error
}

func (f *failure) Error() string { return f.action + ": " + f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// Failed wraps err with a description of the action that failed. It is printed as "Error <action>: <cause>".
func Failed(err error, format string, args ...any) error {
	return &failure{action: fmt.Sprintf(format, args...), err: err}
}

// ExitCode is an error that sets the exit code without printing a message.
type ExitCode int

// Error implements error.
func (e ExitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// Report prints err and returns the exit code.
func (s *Session) Report(err error) int {
	var code ExitCode
	var f *failure
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &code):
		return int(code)
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(s.Stderr, "Interrupted")
		s.hint(err)
	case errors.As(err, &f) && api.CodeOf(f.err) == api.CodeNotFound:
		// Not-found errors are self-explanatory, so omit the action.
		fmt.Fprintf(s.Stderr, "Error: %s\n", PrintableLines(s.errorText(f.err)))
	case errors.As(err, &f):
		fmt.Fprintf(s.Stderr, "Error %s: %s\n", Printable(f.action),
			strings.TrimRight(PrintableLines(s.errorText(f.err)), "\n"))
		s.hint(f.err)
		if s.explainer != nil {
			s.explainer.Hint(s, f.err)
		}
	default:
		fmt.Fprintf(s.Stderr, "Error: %s\n", PrintableLines(err.Error()))
	}
	return s.errorCode
}

// hint suggests what to do next, depending on the error code.
func (s *Session) hint(err error) {
	switch api.CodeOf(err) {
	case api.CodeNoLeader:
		fmt.Fprintln(s.Stderr, "The cluster has no leader. Check the servers with 'cube server members'")
	case api.CodeUnknown:
		fmt.Fprintln(s.Stderr, "The change may have been applied. Check the current state before retrying")
	}
}

// Exit codes of commands that plan, such as 'cube task plan'. Scripts use them to decide whether to go ahead.
const (
	ExitUnchanged = 0
	ExitChanges   = 1
	ExitPlanError = 255
)

// ExitNo is the exit code used when a check runs successfully and the answer is "no".
const ExitNo = 2
