package show

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/command/cli"
)

// EventTime formats t, omitting the date for today's events. If verbose is set, it returns the full timestamp.
func EventTime(t, now time.Time, verbose bool) string {
	t = t.In(now.Location())
	switch {
	case verbose:
		return t.Format(time.RFC3339)
	case t.Year() == now.Year() && t.YearDay() == now.YearDay():
		return t.Format(time.TimeOnly)
	}
	return t.Format(time.DateTime)
}

// VerboseEvent formats the event's index and associated IDs.
func VerboseEvent(e *api.EventView) string {
	parts := []string{fmt.Sprintf("index %d", e.Index)}
	if e.Allocation != "" {
		parts = append(parts, "allocation "+e.Allocation)
	}
	if e.Evaluation != "" {
		parts = append(parts, "evaluation "+e.Evaluation)
	}
	return " [" + strings.Join(parts, ", ") + "]"
}

// RecentEvents prints a section with the given events, if there are any.
func RecentEvents(s *cli.Session, f cli.Format, events []*api.EventView) {
	if len(events) == 0 {
		return
	}
	s.Section("Recent events")
	for _, e := range events {
		s.Print(TimelineLine(e, f) + "\n")
	}
}

// TimelineLine formats a timeline event.
func TimelineLine(e *api.EventView, f cli.Format) string {
	line := EventTime(e.At, f.Now, f.Verbose) + "  " + cli.Printable(e.Text)
	if f.Verbose {
		line += VerboseEvent(e)
	}
	return line
}
