package command

import (
	"fmt"
	"time"
)

// logStep prints a line of progress to standard error, which keeps standard output free for JSON.
func (s *session) logStep(heading bool, format string, args ...any) {
	fmt.Fprintln(s.Stderr, stamped(heading, clockText(s.Now(), false), printable(fmt.Sprintf(format, args...))))
}

// clockText formats the timestamp at the start of a line.
func clockText(now time.Time, verbose bool) string {
	if verbose {
		return now.Format(time.RFC3339)
	}
	return now.Format(time.TimeOnly)
}

func stamped(heading bool, clock, text string) string {
	lead := "    "
	if heading {
		lead = "==> "
	}
	return lead + clock + " " + text
}
