package generation

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	tableFile = "generations.json"
	// memberShare lengthens the generations in a large cluster, so that it sees about 100 check-ins a second.
	memberShare = 10 * time.Millisecond
)

// Table is a server's latest Record of each member, by KeyOf. It is not part of the replicated state, because it
// changes every few seconds and must answer without a leader. A table that lags never takes a machine for a copy. It is
// safe for concurrent use, except that only one goroutine may call Save.
type Table struct {
	path   string
	noSync bool

	mu      sync.Mutex
	records map[string]Record
	changed bool // since the last Save
}

// OpenTable reads the table in a server's directory. A missing or damaged file gives an empty table. See Open for
// noSync.
func OpenTable(dir string, noSync bool) *Table {
	t := &Table{path: filepath.Join(dir, tableFile), noSync: noSync}
	data, _ := os.ReadFile(t.path)
	err := json.Unmarshal(data, &t.records)
	if err != nil || t.records == nil {
		t.records = map[string]Record{}
	}
	return t
}

// judge decides whether a claim comes from a copy. It does if it has another address than the record, and a lower
// generation.
func judge(known, claim Record) Answer {
	if known.Address != claim.Address && claim.Generation < known.Generation {
		return Answer{Status: Copy, Known: known}
	}
	return Answer{Status: NoObjection, Known: known}
}

// Judge answers a claim without recording it.
func (t *Table) Judge(key string, claim Record) Answer { return judge(t.Get(key), claim) }

// CheckIn records the claim of a running member, unless that is a copy.
func (t *Table) CheckIn(key string, claim Record) Answer {
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.records[key]
	if answer := judge(known, claim); answer.Status == Copy {
		return answer
	}
	// Never lower the generation. A disk that was rolled back in place must catch up, or the copies that were made
	// before the rollback would look newer.
	next := Record{Address: claim.Address.WithZone(""), Generation: max(claim.Generation, known.Generation)}
	// Limit the increase, so that a hostile member can't use up all numbers.
	next.Generation = min(next.Generation, known.Generation+2*takeOverStep)
	t.records[key] = next
	t.changed = t.changed || next != known
	return Answer{Status: Recorded, Known: next, Next: max(Interval, time.Duration(len(t.records))*memberShare)}
}

// Merge copies those of another server's records that are newer than this table's.
func (t *Table) Merge(records map[string]Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, r := range records {
		if known, ok := t.records[key]; !ok || r.Generation > known.Generation {
			t.records[key] = r
			t.changed = true
		}
	}
}

// Get returns a member's record, which is zero if there is none.
func (t *Table) Get(key string) Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.records[key]
}

// Forget drops the record of a member that was removed.
func (t *Table) Forget(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.records, key)
}

// Records returns a copy of all records.
func (t *Table) Records() map[string]Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.records)
}

// Save writes the table if it has changed.
func (t *Table) Save() error {
	t.mu.Lock()
	changed := t.changed
	t.changed = false
	t.mu.Unlock()
	if !changed {
		return nil
	}
	return writeJSON(t.path, t.Records(), t.noSync)
}
