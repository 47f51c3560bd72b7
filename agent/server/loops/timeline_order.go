package loops

import (
	"slices"

	"cube/api"
)

// causesFirst returns a timeline in which no entry is above its cause.
//
// A merged entry has the position of its latest event. In a rolling update, "stopping web[0..1]" would therefore
// overtake "web[0] stopped". Such an entry moves below its cause, and gets the time of the cause.
func causesFirst(entries []*api.TimelineEntry) (out []*api.TimelineEntry) {
	for _, cause := range entries {
		var effects []*api.TimelineEntry
		out = slices.DeleteFunc(out, func(e *api.TimelineEntry) bool {
			if !resultsFrom(e, cause) {
				return false
			}
			moved := *e
			moved.At = cause.At
			effects = append(effects, &moved)
			return true
		})
		out = append(append(out, cause), effects...)
	}
	return out
}

// resultsFrom reports whether e is a later step of some of the instances in cause.
func resultsFrom(e, cause *api.TimelineEntry) bool {
	later := false
	switch cause.Type {
	case api.EventStopping:
		later = e.Type == api.EventTerminated || e.Type == api.EventLost
	case api.EventPlaced:
		later = e.Type == api.EventStarted || e.Type == api.EventHealthy
	case api.EventStarted:
		later = e.Type == api.EventHealthy
	}
	if !later || e.Task != cause.Task || e.Version != cause.Version || e.At < cause.Since {
		return false
	}
	return slices.ContainsFunc(e.Slots, func(a api.Span) bool {
		return slices.ContainsFunc(cause.Slots, func(b api.Span) bool { return a.From <= b.To && b.From <= a.To })
	})
}
