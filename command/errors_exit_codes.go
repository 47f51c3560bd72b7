package command

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"cube/api"
)

// Exit codes. Scripts depend on them.
const (
	exitOK        = 0
	exitError     = 1
	exitNotPlaced = 2   // the job was submitted, but not everything is running
	exitNoCommand = 127 // the arguments contain no command
)

// failure wraps an error with the action that failed.
type failure struct {
	action string
	err    error
}

func (f *failure) Error() string { return f.action + ": " + f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// failed wraps err with a description of the action that failed. It is printed as "Error <action>: <cause>".
func failed(err error, format string, args ...any) error {
	return &failure{action: fmt.Sprintf(format, args...), err: err}
}

// exitCode is an error that sets the exit code without printing a message.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// report prints err and returns the exit code.
func (s *session) report(err error) int {
	var code exitCode
	var f *failure
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &code):
		return int(code)
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(s.Stderr, "Interrupted")
		s.hint(err)
	case errors.As(err, &f) && api.CodeOf(f.err) == api.CodeNotFound:
		// Not-found errors are self-explanatory, so omit the action.
		fmt.Fprintf(s.Stderr, "Error: %s\n", printableLines(s.relocate(f.err.Error())))
	case errors.As(err, &f):
		fmt.Fprintf(s.Stderr, "Error %s: %s\n", printable(f.action),
			strings.TrimRight(printableLines(s.relocate(f.err.Error())), "\n"))
		s.hint(f.err)
		if s.explainer != nil {
			s.explainer.Hint(s, f.err)
		}
	default:
		fmt.Fprintf(s.Stderr, "Error: %s\n", printableLines(err.Error()))
	}
	return s.errorCode
}

// hint suggests what to do next, depending on the error code.
func (s *session) hint(err error) {
	switch api.CodeOf(err) {
	case api.CodeNoLeader:
		fmt.Fprintln(s.Stderr, "The cluster has no leader. Check the servers with 'cube server members'")
	case api.CodeUnknown:
		fmt.Fprintln(s.Stderr, "The change may have been applied. Check the current state before retrying")
	}
}

// Exit codes of commands that plan, such as 'cube task plan'. Scripts use them to decide whether to go ahead.
const (
	exitUnchanged = 0
	exitChanges   = 1
	exitPlanError = 255
)

// exitNo is the exit code used when a check runs successfully and the answer is "no".
const exitNo = 2
