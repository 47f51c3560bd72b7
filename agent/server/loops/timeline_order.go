package loops

import (
	"slices"

	"cube/api"
)

// causesFirst reorders a timeline so that every entry comes after the entry that caused it.
//
// Merged entries are ordered by their latest event. During a rolling update, this could put "web[0] stopped" before
// "stopping web[0..1]". In that case, the "stopped" entry is moved after the "stopping" entry and given the same
// timestamp.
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

// resultsFrom reports whether e is a consequence of cause, meaning that e describes a later lifecycle stage for any of
// the same instances.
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
