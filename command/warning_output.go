package command

import (
	"context"
	"errors"
	"fmt"

	"cube/api"
)

func (s *session) printWarnings(warnings []api.Problem) {
	for _, w := range warnings {
		fmt.Fprintf(s.Stderr, "Warning: %s\n", printable(s.relocate(w.Line())))
	}
}

// warnIfUnknown says that a part of the screen is missing because of err, so that the gap doesn't pass for "none". It
// says nothing about a part that the user may not see.
func (s *session) warnIfUnknown(what string, err error) {
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("the servers did not answer in time")
	}
	if err != nil && api.CodeOf(err) != api.CodeForbidden && !errors.Is(err, context.Canceled) {
		fmt.Fprintf(s.Stderr, "Warning: failed to read %s: %s\n", what, printable(err.Error()))
	}
}
