package api

import (
	"fmt"
	"testing"
)

func TestSummaryOmitsOnlyTheHint(t *testing.T) {
	refusal := Errorf(CodeForbidden, "%s lacks a role", "Dr. Who").WithHint("Ask %s. Then retry", "alice")
	err := Errorf(CodeForbidden, "version 2: %w", fmt.Errorf("job %q: %w", "web", refusal))
	const summary = `version 2: job "web": Dr. Who lacks a role`
	if got := SummaryOf(err); got != summary {
		t.Errorf("got the summary %q, want %q", got, summary)
	}
	if want := summary + ". Ask alice. Then retry"; err.Error() != want {
		t.Errorf("got the message %q, want %q", err, want)
	}
}
