package command

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
)

// formatEventTime formats t, omitting the date for today's events. If verbose is set, it returns the full timestamp.
func formatEventTime(t, now time.Time, verbose bool) string {
	t = t.In(now.Location())
	switch {
	case verbose:
		return t.Format(time.RFC3339)
	case t.Year() == now.Year() && t.YearDay() == now.YearDay():
		return t.Format(time.TimeOnly)
	}
	return t.Format(time.DateTime)
}

// verboseEvent formats the event's index and associated IDs.
func verboseEvent(e *api.EventView) string {
	parts := []string{fmt.Sprintf("index %d", e.Index)}
	if e.Allocation != "" {
		parts = append(parts, "allocation "+e.Allocation)
	}
	if e.Evaluation != "" {
		parts = append(parts, "evaluation "+e.Evaluation)
	}
	return " [" + strings.Join(parts, ", ") + "]"
}

func printRecent(s *session, f format, events []*api.EventView) {
	if len(events) == 0 {
		return
	}
	s.section("Recent events")
	for _, e := range events {
		s.print(timelineLine(e, f) + "\n")
	}
}

// timelineLine formats a timeline event.
func timelineLine(e *api.EventView, f format) string {
	line := formatEventTime(e.At, f.now, f.verbose) + "  " + printable(e.Text)
	if f.verbose {
		line += verboseEvent(e)
	}
	return line
}
