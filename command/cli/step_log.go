package cli

import (
	"fmt"
	"time"
)

// LogStep prints a line of progress to standard error, which keeps standard output free for JSON.
func (s *Session) LogStep(heading bool, format string, args ...any) {
	fmt.Fprintln(s.Stderr, Stamped(heading, ClockText(s.Now(), false), Printable(fmt.Sprintf(format, args...))))
}

// ClockText formats the timestamp at the start of a line.
func ClockText(now time.Time, verbose bool) string {
	if verbose {
		return now.Format(time.RFC3339)
	}
	return now.Format(time.TimeOnly)
}

// Stamped formats a line of progress with its time. A heading starts a new section.
func Stamped(heading bool, clock, text string) string {
	lead := "    "
	if heading {
		lead = "==> "
	}
	return lead + clock + " " + text
}
