package cli

import (
	"context"
	"errors"
	"fmt"

	"cube/api"
)

// PrintWarnings prints each warning to standard error.
func (s *Session) PrintWarnings(warnings []api.Problem) {
	for _, w := range warnings {
		fmt.Fprintf(s.Stderr, "Warning: %s\n", Printable(s.relocate(w.Line())))
	}
}

// WarnIfUnknown says that a part of the screen is missing because of err, so that the gap doesn't pass for "none". It
// says nothing about a part that the user may not see.
func (s *Session) WarnIfUnknown(what string, err error) {
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("the servers did not answer in time")
	}
	if err != nil && api.CodeOf(err) != api.CodeForbidden && !errors.Is(err, context.Canceled) {
		fmt.Fprintf(s.Stderr, "Warning: failed to read %s: %s\n", what, Printable(err.Error()))
	}
}
