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
		fmt.Fprintf(s.Stderr, "Warning: %s\n", Printable(s.warningText(w)))
	}
}

// WarnIfUnknown warns that a part of the output is missing because of err. Otherwise, the user could take the gap for
// "none". It prints nothing if the user is not allowed to see that part.
func (s *Session) WarnIfUnknown(what string, err error) {
	if err == nil {
		return
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("the servers did not answer in time")
	}
	if api.CodeOf(err) != api.CodeForbidden && !errors.Is(err, context.Canceled) {
		fmt.Fprintf(s.Stderr, "Warning: failed to read %s: %s\n", what, Printable(err.Error()))
	}
}
