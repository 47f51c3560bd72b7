package fsm

// maxLoggedChanges limits the change log to 2 MB. A reader that falls further behind must rescan the full state.
const maxLoggedChanges = 1 << 16

// changeLog collects changed rows for Machine.TakeChanges. It is not part of the replicated state. The zero value
// records nothing, so the log costs nothing until it has a reader.
type changeLog struct {
	complete bool
	keys     []WatchKey
}

func (l *changeLog) record(changed []WatchKey) {
	if !l.complete {
		return
	}
	for _, k := range changed {
		switch k.Table {
		case TableJobs, TableDeployments, TableNodes, TableAllocations:
			l.keys = append(l.keys, k)
		}
	}
	if len(l.keys) > maxLoggedChanges {
		*l = changeLog{}
	}
}

// TakeChanges returns a snapshot and the jobs, deployments, nodes and allocations that have changed since the previous
// call, possibly with duplicates. If complete is false, anything may have changed. This happens on the first call,
// after Restore, and if the caller has fallen too far behind. A Machine supports only one such reader.
func (m *Machine) TakeChanges() (snapshot *Snapshot, changed []WatchKey, complete bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.log
	m.log = changeLog{complete: true}
	return m.snapshotLocked(), taken.keys, taken.complete
}
