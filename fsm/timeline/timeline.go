// Package timeline stores the history of each job. It merges similar events into one row and limits the number of rows
// per job. The result is deterministic.
package timeline

import (
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// MaxEntries is the maximum number of entries in a job's timeline.
const MaxEntries = 100

// Table holds the timeline rows for all jobs. Stored rows are immutable: to change one, store a new copy. Use New to
// create a Table.
type Table struct {
	rows    rowtree.Dense[row]
	counts  rowtree.Dense[count]
	scratch // Only the writer uses the scratch space.
}

// scratch merges the events from a single log entry before they are added to the table, so that an entry with a
// thousand statuses touches only a few rows.
type scratch struct {
	entries []model.TimelineEntry
	latest  map[subject]int // position of the latest entry for each subject
}

// subject contains the fields that must be equal for events to share a row.
type subject struct {
	job, task string
	kind      model.EventType
}

// row is a single row in a job's timeline. Newer rows have higher numbers.
type row struct {
	job    string
	number uint64
	entry  *model.TimelineEntry
}

// count records the number of rows in a job's timeline.
type count struct {
	job  string
	rows int
}

// New returns an empty table.
func New() Table {
	return Table{
		rows: rowtree.NewDense(func(a, b row) bool {
			if a.job != b.job {
				return a.job < b.job
			}
			return a.number < b.number
		}),
		counts: rowtree.NewDense(func(a, b count) bool { return a.job < b.job }),
	}
}

// Copy returns a copy in constant time.
func (t *Table) Copy() Table { return Table{rows: t.rows.Copy(), counts: t.counts.Copy()} }

// Len returns the number of rows.
func (t *Table) Len() int { return t.rows.Len() }

// Record adds the events from a single log entry. It does not retain the slice.
func (t *Table) Record(events []model.Event) {
	for i := range events {
		if events[i].Type.InTimeline() {
			t.collect(&events[i])
		}
	}
	for i := range t.entries {
		t.store(&t.entries[i])
	}
	clear(t.entries) // let the GC reclaim the entries' strings
	clear(t.latest)
	t.entries = t.entries[:0]
}

// collect adds e to the pending rows for the current log entry.
func (s *scratch) collect(e *model.Event) {
	if last := len(s.entries) - 1; last >= 0 && sameRow(&s.entries[last].Event, e) {
		join(&s.entries[last], e)
		return
	}
	of := subject{e.Job, e.Task, e.Type}
	if i, ok := s.latest[of]; ok && sameRow(&s.entries[i].Event, e) {
		join(&s.entries[i], e)
		return
	}
	if s.latest == nil {
		s.latest = map[subject]int{}
	}
	s.latest[of] = len(s.entries)
	s.entries = append(s.entries, e.TimelineEntry())
}

// store appends m to the job's timeline. If a recent row matches, m is merged into that row, which then moves to the
// end.
func (t *Table) store(m *model.TimelineEntry) {
	added := *m
	last, seen := uint64(0), 0
	var first row
	t.rows.Descend(row{job: m.Job, number: ^uint64(0)}, func(r row) bool {
		if r.job != m.Job {
			return false
		}
		last = max(last, r.number)
		seen++
		if sameRow(&r.entry.Event, &m.Event) && m.At-r.entry.At <= int64(maxGap) {
			first = r
		}
		return first.entry == nil && seen < mergeWindow
	})
	if first.entry == nil {
		t.rows.Set(row{m.Job, last + 1, &added})
		t.grow(m.Job)
		return
	}
	added = merge(first.entry, m)
	if first.number < last {
		t.rows.Delete(first)
		last++
	}
	t.rows.Set(row{m.Job, last, &added})
}

// grow increments the job's row count and deletes the oldest row if the limit is exceeded.
func (t *Table) grow(job string) {
	n, _ := t.counts.Get(count{job: job})
	n.job = job
	n.rows++
	if n.rows > MaxEntries {
		n.rows--
		var oldest row
		t.rows.Ascend(row{job: job}, func(r row) bool { oldest = r; return false })
		t.rows.Delete(oldest)
	}
	t.counts.Set(n)
}

// EntriesOfJob returns the given job's rows, oldest first. The caller must not modify them.
func (t *Table) EntriesOfJob(job string) []*model.TimelineEntry {
	var out []*model.TimelineEntry
	t.rows.Ascend(row{job: job}, func(r row) bool {
		if r.job == job {
			out = append(out, r.entry)
		}
		return r.job == job
	})
	return out
}

// Delete deletes all rows for the given job.
func (t *Table) Delete(job string) {
	var gone []row
	t.rows.Ascend(row{job: job}, func(r row) bool {
		if r.job == job {
			gone = append(gone, r)
		}
		return r.job == job
	})
	for _, r := range gone {
		t.rows.Delete(r)
	}
	t.counts.Delete(count{job: job})
}

// Retime replaces every time in the table. The function must keep times in order.
func (t *Table) Retime(correct func(int64) int64) {
	for _, r := range t.rows.Items() {
		if m := *r.entry; correct(m.At) != m.At {
			m.Since = correct(m.Since)
			m.At = correct(m.At)
			t.rows.Set(row{r.job, r.number, &m})
		}
	}
}

// Scan visits all rows, ordered by job and age, until visit returns false.
func (t *Table) Scan(visit func(number uint64, m *model.TimelineEntry) bool) {
	t.rows.Scan(func(r row) bool { return visit(r.number, r.entry) })
}

// Load restores a row previously produced by Scan. It returns false if the row is out of order.
func (t *Table) Load(number uint64, m *model.TimelineEntry) bool {
	last, some := t.rows.Max()
	if number == 0 || !m.Type.InTimeline() {
		return false
	}
	outOfOrder := m.Job < last.job || (m.Job == last.job && number <= last.number)
	if some && outOfOrder {
		return false
	}
	t.rows.Load(row{m.Job, number, m})
	n, _ := t.counts.Get(count{job: m.Job})
	t.counts.Set(count{m.Job, n.rows + 1})
	return true
}
