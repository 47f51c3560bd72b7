package sessions

import (
	"time"

	"cube/api"
	"cube/fsm"
)

// absenceBasis is everything that the result of Directory.Absent depends on.
type absenceBasis struct {
	epoch   uint32
	index   uint64 // of the node table
	changes uint64 // see Directory.changes
	silent  int    // the number of servers that don't report; if one reports again, changes goes up
}

// Absent returns the IDs of the nodes that are neither connected nor marked as down. It only looks at all nodes after
// a change to them or their sessions. The caller must not modify the result.
func (d *Directory) Absent(snapshot *fsm.Snapshot, now time.Time) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	basis := absenceBasis{epoch: snapshot.Epoch(), index: snapshot.TableIndex(fsm.WatchKey{Table: fsm.TableNodes}),
		changes: d.changes}
	for _, s := range d.servers {
		if now.Sub(s.lastReport) >= ServerTimeout {
			basis.silent++
		}
	}
	if basis == d.absentAsOf {
		return d.absent
	}
	d.absent, d.absentAsOf = nil, basis
	for n := range snapshot.Nodes() {
		if n.Status != api.NodeDown && !d.contact(n.ID, now).Connected {
			d.absent = append(d.absent, n.ID)
		}
	}
	return d.absent
}
