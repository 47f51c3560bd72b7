package logmerge

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"cube/api"
)

// Entry returns a notice for the result of a search.
func (k NoticeKind) Entry(format string, args ...any) api.LogEntry {
	return api.LogEntry{Notice: string(k), Message: fmt.Sprintf(format, args...)}
}

// Found is one part of a search's result. Unlike a followed stream it has an end, so merging needs no timers.
type Found struct {
	First, Last string // bounds of the lines' times; "" if unknown
	Entries     iter.Seq[api.LogEntry]
}

// Merge combines the parts by time. If q has a tail, it only yields the latest matches and their context.
func Merge(parts []Found, q api.LogSearch) iter.Seq[api.LogEntry] {
	return func(yield func(api.LogEntry) bool) {
		if q.Tail > 0 {
			mergeTail(parts, q, yield)
		} else {
			mergeAll(parts, yield)
		}
	}
}

// cursor is a part that is being read.
type cursor struct {
	head api.LogEntry
	next func() (api.LogEntry, bool)
	stop func()
}

// mergeAll only opens a part once the merge reaches its first line. Notices have no time, so they come at once.
func mergeAll(parts []Found, yield func(api.LogEntry) bool) {
	slices.SortStableFunc(parts, func(a, b Found) int { return strings.Compare(a.First, b.First) })
	var open []*cursor
	defer func() {
		for _, c := range open {
			c.stop()
		}
	}()
	for len(parts)+len(open) > 0 {
		var c *cursor
		if len(open) > 0 {
			c = slices.MinFunc(open, func(a, b *cursor) int { return strings.Compare(a.head.Time, b.head.Time) })
		}
		if len(parts) > 0 && (c == nil || parts[0].First < c.head.Time) {
			c = &cursor{}
			c.next, c.stop = iter.Pull(parts[0].Entries)
			open = append(open, c)
			parts = parts[1:]
		} else if !yield(c.head) {
			return
		}
		var more bool
		c.head, more = c.next()
		if !more {
			open = slices.DeleteFunc(open, func(o *cursor) bool { return o == c })
		}
	}
}

// mergeTail starts with the last part, so that it can skip those that are too old to matter.
func mergeTail(parts []Found, q api.LogSearch, yield func(api.LogEntry) bool) {
	latest := latestLines{limit: q.Tail}
	if q.Context > 0 {
		latest.limit = maxTailLines
	}
	for _, part := range slices.Backward(parts) {
		if part.Last != "" && part.Last < latest.dropped {
			continue
		}
		for e := range part.Entries {
			if e.Notice == "" {
				latest.add(e)
			} else if !yield(e) {
				return
			}
		}
	}
	latest.trim()
	lines, matches := lastMatches(latest.lines, q)
	if latest.dropped != "" && matches < q.Tail {
		notice := NoticeGap.Entry("only the last %d lines are shown, because the result is very long", len(lines))
		if !yield(notice) {
			return
		}
	}
	slices.Values(lines)(yield)
}

// lastMatches returns the last q.Tail matches with their context, and how many matches that is.
func lastMatches(lines []api.LogEntry, q api.LogSearch) (kept []api.LogEntry, matches int) {
	first := map[string]int{}   // by allocation: the index of the first line to keep
	missing := map[string]int{} // by allocation: how much context belongs before that line
	for i, e := range slices.Backward(lines) {
		switch {
		case !e.Context && matches < q.Tail:
			matches++
			missing[e.ID] = q.Context
		case missing[e.ID] > 0:
			missing[e.ID]--
			lines[i].Context = true
		default:
			continue
		}
		first[e.ID] = i
		if e.StartsGroup {
			missing[e.ID] = 0
		}
	}
	for i, e := range lines {
		if from, ok := first[e.ID]; ok && i >= from {
			if i == from && q.Context > 0 {
				e.StartsGroup = true
			}
			kept = append(kept, e)
		}
	}
	return kept, matches
}

// These limit the memory for a tail.
const (
	maxTailBytes = 8 << 20
	maxTailLines = 3 * api.MaxSearchTail // including context
)

// latestLines keeps the latest of the lines that it gets in any order.
type latestLines struct {
	limit   int
	lines   []api.LogEntry
	bytes   int
	dropped string // the time of the latest line that didn't fit
}

func (l *latestLines) add(e api.LogEntry) {
	if e.Time < l.dropped {
		return
	}
	l.lines = append(l.lines, e)
	l.bytes += len(e.Text)
	if len(l.lines) > 2*l.limit || l.bytes > 2*maxTailBytes {
		l.trim()
	}
}

func (l *latestLines) trim() {
	slices.SortStableFunc(l.lines, func(a, b api.LogEntry) int { return strings.Compare(a.Time, b.Time) })
	first := 0
	for len(l.lines)-first > l.limit || l.bytes > maxTailBytes {
		l.bytes -= len(l.lines[first].Text)
		l.dropped = l.lines[first].Time
		first++
	}
	l.lines = slices.Delete(l.lines, 0, first)
}
