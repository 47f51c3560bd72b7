package cubetest

import (
	"fmt"
	"slices"
	"strconv"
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
	consented []*consent
	released  []place
	excuses   map[string]int // how often each was needed
	writes    int
	failsOver bool // the jobs have failover, so each loss goes to failovers, where it is compared with its message
	failovers []failedOver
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
	name    string // the volume or the host path, which consent must name
	machine string
	scratch bool // the task file calls it scratch space
	shared  bool // it is a shared directory
}

func (p place) isHostPath() bool { return strings.HasPrefix(p.name, "/") }

func (p place) String() string { return p.name + " on " + p.machine }

// dataset is what a program has last served. The next one must serve at least these rows.
type dataset struct {
	datasetKey
	place
	arrived time.Time // when it was first served in this place
	rows    []string
	written time.Time
	// A command can take effect much later, so these last until the app has settled. Each consent is good for one loss.
	consents []*consent
	limit    string
	limited  time.Time
	// wiped is set if a fault has emptied the volume. Once Cube has reported that, older rows may take its place.
	wiped, reported bool
	// backedUp is set if the volume had backups when it was wiped. Otherwise, its program may start empty.
	backedUp bool
	// unseen has the rows of an absentCopy. Cube goes back to it when its machine returns, and keeps the older one.
	unseen []string
	// stranded is set if Cube can't recognize the data. It may wait for consent, but not start without the rows.
	stranded bool
	// misplaced is set if the data was lost with a disk, and a restore of the cluster has forgotten which one.
	misplaced bool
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

// serve checks the rows that a program has found, and notes the one that it adds.
func (m *dataModel) serve(k datasetKey, at place, found []string, row string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.datasets[k]
	if t == nil {
		t = m.addDataset(k, at)
	}
	switch {
	case !continues(found, t.rows):
		m.lose(t, at, found)
	case at != t.place:
		m.tellLocked("    %s is in %s", k, at)
	}
	if at != t.place {
		t.takeConsentsTo(at)
		t.place, t.arrived = at, time.Now()
	}
	t.wiped, t.reported, t.misplaced = false, false, false
	t.written = time.Now()
	t.rows = nil
	if !at.scratch {
		t.rows = append(found, row)
	}
	for _, c := range t.consents {
		if c.permanent && c.kind == "replaced" && c.names(t) { // The writer only stops at the switch.
			c.rows = append(c.rows, row)
		}
	}
}

func (m *dataModel) addDataset(k datasetKey, at place) *dataset {
	t, first := &dataset{datasetKey: k}, m.datasets[datasetKey{k.app, k.path, 0}]
	m.datasets[k] = t
	if first == nil {
		return t
	}
	t.consents = first.consents
	t.limit, t.limited = first.limit, first.limited
	if !at.scratch && len(first.rows) > 1 {
		m.need(first.excuseForSplit(at), "split without consent: %s is in %s, beside %s", k, at, first.place)
	}
	return t
}

func (m *dataModel) lose(t *dataset, at place, found []string) {
	excuse, used := t.excuseFor(at, found), t.consentTo(at, found)
	outer := m.datasets[datasetKey{t.app, "/data", t.slot}]
	inOuter := outer != nil && outer != t && outer.place == at
	inOtherCopy := inOuter && at != t.place && len(outer.rows) > 2
	inEarlierCopy := inOuter && !slices.ContainsFunc(outer.rows, func(row string) bool {
		return timeOf(row).After(t.arrived) && timeOf(row).Before(t.written)
	})
	if excuse == "" && t.reported && (inOtherCopy || inEarlierCopy) {
		excuse = "older rows after a reported wipe" // The copy is from before this directory was in the volume.
	}
	if m.failsOver && at.machine != t.machine && len(found) > 0 && continues(t.rows, found) {
		excuse = "failover"
		m.failovers = append(m.failovers, failedOver{at, time.Now(), t.written.Sub(timeOf(t.rows[len(found)]))})
	}
	what := "lost without consent"
	if t.givenUp() {
		what = "lost more than Cube has named"
	}
	m.need(excuse, "%s: %s had %d rows in %s, and now has %d in %s", what, t.datasetKey, len(t.rows), t.place,
		len(found), at)
	m.tellLocked("    %s has other rows, in %s (%s)", t.datasetKey, at, excuse)
	t.consents = slices.DeleteFunc(slices.Clone(t.consents), func(c *consent) bool { return c == used })
	if t.limit == absentCopy {
		t.unseen = t.rows
	}
}

// need counts an excuse, or fails if there is none. The caller must hold mu.
func (m *dataModel) need(excuse, format string, args ...any) {
	if excuse == "" {
		m.failLocked(format, args...)
		return
	}
	m.excuses[excuse]++
}

// newRow returns a row that is unique, and has the time.
func (m *dataModel) newRow(at place) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writes++
	row := fmt.Sprint(m.writes, "@", time.Now().UnixNano())
	if !at.scratch {
		m.stored[row] = at
	}
	return row
}

func timeOf(row string) time.Time {
	_, text, _ := strings.Cut(row, "@")
	nanoseconds, _ := strconv.ParseInt(text, 10, 64) // All rows come from newRow.
	return time.Unix(0, nanoseconds)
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

// settle notes that an app runs as it should, with count instances. What it doesn't serve now is hidden.
func (m *dataModel) settle(app string, count int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for k, t := range m.datasets {
		if k.app != app {
			continue
		}
		switch {
		case k.slot < count: // An array that is complete only meets a loss in its next run.
			t.consents = slices.DeleteFunc(slices.Clone(t.consents), func(c *consent) bool {
				awaitsPlacement := c.kind == "released" && t.isHostPath() && c.names(t)
				return c.given.Before(t.written) && !awaitsPlacement
			})
			if t.limited.Before(t.written) {
				t.limit, t.stranded = "", false
			}
		case t.scratch:
			delete(m.datasets, k)
		default:
			m.need(t.excuseFor(place{}, nil), "hidden without consent: nothing serves %s, which is in %s", k, t.place)
			delete(m.datasets, k)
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

// isDestroyed reports whether a fault has destroyed the last row of a dataset.
func (m *dataModel) isDestroyed(t dataset) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(t.rows) == 0 {
		return false
	}
	_, stored := m.stored[t.rows[len(t.rows)-1]]
	return !stored
}

// checkStored checks that no command has destroyed a row of a volume, unless Cube has said that it would.
func (m *dataModel) checkStored(files [][]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	found := map[string]bool{}
	for _, row := range slices.Concat(files...) {
		found[row] = true
	}
	for _, c := range m.consented {
		before := len(m.stored)
		for _, row := range c.rows {
			if c.permanent && !c.revoked && !found[row] {
				delete(m.stored, row)
			}
		}
		if len(m.stored) < before {
			m.excuses["consent: destroyed for good"]++
		}
	}
	for row, at := range m.stored {
		if !found[row] {
			m.failLocked("destroyed for good: no disk has row %s, which was written to %s", row, at)
		}
	}
}
