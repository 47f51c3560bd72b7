package timeline

import (
	"math"
	"slices"
	"time"

	"cube/api"
	"cube/internal/model"
)

const (
	// mergeWindow is the number of recent rows that an event can be merged into. Unrelated events are often
	// interleaved, for example when an instance crash-loops during a slow update. If only the last row were checked,
	// each of those events would start a new row.
	mergeWindow = 8
	// maxGap is the maximum interval between two events that share a row. A longer gap starts a new row.
	maxGap = 10 * time.Minute
	// maxListed caps both the number of slot ranges and the number of nodes listed in a row.
	maxListed = 8
)

// sameRow reports whether two events can share a row, meaning that they describe the same change with the same cause.
// Their slots and nodes may differ.
func sameRow(a, b *model.Event) bool {
	return a.Type == b.Type && a.Job == b.Job && a.Task == b.Task && a.Version == b.Version && a.Cause == b.Cause &&
		a.By == b.By &&
		a.Detail == b.Detail && a.Type.Topic() != api.TopicJob
}

// join merges an event into an entry.
func join(m *model.TimelineEntry, e *model.Event) {
	m.Index = e.Index
	m.At = e.At
	m.Slot = e.Slot
	m.Node = e.Node
	m.Allocation = e.Allocation
	m.Evaluation = e.Evaluation
	m.Count = addCounts(m.Count, max(1, e.Times))
	if e.Task != "" {
		addSlots(m, api.Span{From: e.Slot, To: e.Slot})
	}
	if e.Node != "" {
		addNode(m, e.Node)
	}
}

// merge combines a stored entry with a later one and returns the result.
func merge(first, next *model.TimelineEntry) model.TimelineEntry {
	sum := *next
	sum.Since = first.Since
	sum.Count = addCounts(first.Count, next.Count)
	sum.Incomplete = first.Incomplete | next.Incomplete
	sum.Slots, sum.Nodes = slices.Clone(first.Slots), slices.Clone(first.Nodes)
	for _, s := range next.Slots {
		addSlots(&sum, s)
	}
	for _, n := range next.Nodes {
		addNode(&sum, n)
	}
	return sum
}

// addSlots adds a range of slots to an entry, unless the entry already lists maxListed ranges.
func addSlots(m *model.TimelineEntry, s api.Span) {
	// Find the first range that overlaps, is adjacent to or follows s. Slots usually arrive in order, so search from
	// the end.
	at := len(m.Slots)
	for at > 0 && m.Slots[at-1].To+1 >= s.From {
		at--
	}
	end := at
	for end < len(m.Slots) && m.Slots[end].From <= s.To+1 {
		s.From, s.To = min(s.From, m.Slots[end].From), max(s.To, m.Slots[end].To)
		end++
	}
	if end == at && len(m.Slots) == maxListed {
		m.Incomplete |= model.GapSlots
		return
	}
	m.Slots = slices.Replace(m.Slots, at, end, s)
}

func addNode(m *model.TimelineEntry, node string) {
	at, found := slices.BinarySearch(m.Nodes, node)
	if found {
		return
	}
	if len(m.Nodes) == maxListed {
		m.Incomplete |= model.GapNodes
		return
	}
	m.Nodes = slices.Insert(m.Nodes, at, node)
}

// Merge combines similar events from a single log entry in the same way as a timeline does.
func Merge(events []model.Event) []model.TimelineEntry {
	var s scratch
	for i := range events {
		s.collect(&events[i])
	}
	return s.entries
}

// addCounts doesn't wrap around, because a node can claim any number of restarts.
func addCounts(a, b uint32) uint32 { return uint32(min(uint64(a)+uint64(b), math.MaxInt32)) }
