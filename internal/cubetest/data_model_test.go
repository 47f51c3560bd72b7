package cubetest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// dataModel knows which writes the programs have acknowledged, and which losses the operator has accepted. It imports
// nothing from Cube. It is safe for concurrent use.
type dataModel struct {
	mu        sync.Mutex
	datasets  map[datasetKey]*dataset
	stored    map[string]place // the rows in volumes that no fault has destroyed, and where they were written
	ownCopies []ownCopy
	writes    int
	story     []string
	violation string // the first one
}

// datasetKey names data as its users see it, whatever the job, the task and the volume are called.
type datasetKey struct {
	app, path string
	slot      int
}

func (k datasetKey) String() string { return fmt.Sprintf("%s of %s #%d", k.path, k.app, k.slot) }

// place is where a program keeps a dataset.
type place struct {
	name    string // the volume, which consent must name
	machine string
	scratch bool // the task file calls it scratch space
	shared  bool // it is a shared directory
}

func (p place) String() string { return p.name + " on " + p.machine }

// ownCopy is a backup that the operator has restored to a machine for a job that it has named.
type ownCopy struct{ job, machine string }

// dataset is what a program has last served. The next one must serve at least these rows.
type dataset struct {
	datasetKey
	place
	arrived time.Time // when it was first served in this place
	rows    []string
	// excused allows the rows to be lost. A command can take effect much later, so it lasts until the app has settled.
	excused bool
	// wiped is set if a fault has emptied the volume. Once Cube has reported that, older rows may take its place.
	wiped, reported bool
	// backedUp is set if the volume had backups when it was wiped. Otherwise, its program may start empty.
	backedUp bool
	// forgotten is set if the servers can't know the copy, which may therefore return later.
	forgotten bool
	// unseen has the rows of such a copy. Cube goes back to it when its machine returns, and keeps the older one.
	unseen []string
	// stranded is set if Cube can't recognize the data. It may wait for consent, but not start without the rows.
	stranded bool
}

// mayLose reports whether a program may find other rows than the dataset's.
func (t *dataset) mayLose(found []string) bool {
	justStarted := len(t.rows) <= 2 // A node takes a few seconds to notice the first file.
	returned := len(t.unseen) > 0 && continues(found, t.unseen) && !continues(t.rows, t.unseen)
	return t.excused || justStarted || returned || (t.reported && len(found) > 0) || (t.wiped && !t.backedUp)
}

func (m *dataModel) tell(format string, args ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tellLocked(format, args...)
}

func (m *dataModel) tellLocked(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	repeated := slices.ContainsFunc(m.story[max(0, len(m.story)-4):], func(earlier string) bool {
		return line[0] == ' ' && strings.HasSuffix(earlier, line)
	})
	if m.violation == "" && !repeated {
		m.story = append(m.story, time.Now().Format("04:05 ")+line)
	}
}

func (m *dataModel) fail(format string, args ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failLocked(format, args...)
}

func (m *dataModel) failLocked(format string, args ...any) {
	if m.violation == "" {
		m.violation = fmt.Sprintf(format, args...)
	}
}

func (m *dataModel) failed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.violation != ""
}

// write checks the rows that a program has found, and returns the one that it adds.
func (m *dataModel) write(k datasetKey, at place, found []string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.datasets[k]
	if t == nil {
		first := m.datasets[datasetKey{k.app, k.path, 0}]
		if first != nil && !first.excused && !at.scratch && len(first.rows) > 1 {
			m.failLocked("split without consent: %s is in %s, beside %s", k, at, first.place)
		}
		t = &dataset{datasetKey: k}
		m.datasets[k] = t
	}
	switch lost := !continues(found, t.rows); {
	case t.shared && at.name != t.name:
		t.excused = true // As after a consent, a failed deployment may still take it back.
		m.tellLocked("    %s has left its shared directory, which Cube doesn't own, for %s", k, at)
	case lost && !t.mayLose(found):
		m.failLocked("lost without consent: %s had %d rows in %s, and now has %d in %s", k, len(t.rows), t.place,
			len(found), at)
	case lost:
		if t.forgotten {
			t.unseen = t.rows
		}
		m.tellLocked("    %s has other rows, in %s", k, at)
	case at != t.place:
		m.tellLocked("    %s is in %s", k, at)
	}
	m.writes++
	row := fmt.Sprint(m.writes)
	if at != t.place {
		t.place, t.arrived = at, time.Now()
	}
	t.wiped, t.reported = false, false
	t.rows = nil
	if !at.scratch {
		t.rows = append(found, row)
		m.stored[row] = at
	}
	return row
}

// continues reports whether rows has all the earlier ones. Programs only append.
func continues(rows, earlier []string) bool {
	return len(rows) >= len(earlier) && slices.Equal(rows[:len(earlier)], earlier)
}

// find returns the datasets that match, in a fixed order.
func (m *dataModel) find(match func(dataset) bool) (found []dataset) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.datasets {
		if match(*t) {
			found = append(found, *t)
		}
	}
	slices.SortFunc(found, func(a, b dataset) int {
		return strings.Compare(a.datasetKey.String(), b.datasetKey.String())
	})
	return found
}

func (m *dataModel) update(k datasetKey, change func(*dataset)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(m.datasets[k])
}

// addWriter notes that a program starts while another one still writes to the same dataset.
func (m *dataModel) addWriter(k datasetKey, first, second place) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if first.name == second.name && !second.scratch {
		m.failLocked("two writers: %s is written in %s and in %s", k, first, second)
	}
}

func (m *dataModel) addOwnCopy(c ownCopy) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ownCopies = append(m.ownCopies, c)
}

// areSeparate models a limit of the promise: a job with a new name is a new job. If the operator has given the second
// job a copy of its own, and has given up the data of the first, the second needn't wait for the first.
func (m *dataModel) areSeparate(first, second *program) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return first.job != second.job && first.place.machine != second.place.machine &&
		slices.Contains(m.ownCopies, ownCopy{second.job, second.place.machine}) && m.datasets[first.dataset].excused
}

// excuse allows the loss of the datasets that match, unless revoke is called.
func (m *dataModel) excuse(match func(dataset) bool) (revoke func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var changed []*dataset
	for _, t := range m.datasets {
		if !t.excused && match(*t) {
			t.excused = true
			changed = append(changed, t)
		}
	}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, t := range changed {
			t.excused = false
		}
	}
}

// settle notes that an app runs as it should, with count instances. What it doesn't serve now is hidden.
func (m *dataModel) settle(app string, count int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for k, t := range m.datasets {
		switch {
		case k.app != app:
		case k.slot < count:
			t.excused, t.forgotten = false, false
			t.stranded = false
		case t.mayLose(nil):
			delete(m.datasets, k)
		default:
			m.failLocked("hidden without consent: nothing serves %s, which is in %s", k, t.place)
		}
	}
}

// destroy notes that a fault has destroyed these files.
func (m *dataModel) destroy(files [][]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, row := range slices.Concat(files...) {
		delete(m.stored, row)
	}
}

// checkStored checks that no command has destroyed a row of a volume, not even with consent.
func (m *dataModel) checkStored(files [][]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	found := map[string]bool{}
	for _, row := range slices.Concat(files...) {
		found[row] = true
	}
	for row, at := range m.stored {
		if !found[row] {
			m.failLocked("destroyed for good: no disk has row %s, which was written to %s", row, at)
		}
	}
}
