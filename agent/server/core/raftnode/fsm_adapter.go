package raftnode

import (
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/fsm"
)

// adapter applies committed log entries to the state machine. A decoding failure is fatal: the adapter stops applying
// entries and taking snapshots, and all subsequent calls return an error.
type adapter struct {
	machine    *fsm.Machine
	fail       func(error)         // called once
	afterApply func(*fsm.Snapshot) // can be nil
	applied    func(*raft.Log)     // called with the last entry of each batch
	due        chan struct{}       // signaled when a snapshot is due

	// These fields need no lock because Raft calls Apply, Snapshot and Restore from a single goroutine.
	fatalErr error
	bytes    int64 // log bytes applied since the last snapshot

	jitter   func(limit int64) int64
	limit    atomic.Int64  // number of bytes after which a snapshot is due
	restored atomic.Uint64 // index of the most recently restored snapshot
}

var _ raft.BatchingFSM = (*adapter)(nil)

func newAdapter(m *fsm.Machine, fail func(error), afterApply func(*fsm.Snapshot)) *adapter {
	a := &adapter{machine: m, fail: fail, afterApply: afterApply, applied: func(*raft.Log) {},
		due:    make(chan struct{}, 1),
		jitter: jitter}
	a.setLimit(0)
	return a
}

// Apply implements raft.FSM. The response is an fsm.Result.
func (a *adapter) Apply(l *raft.Log) any {
	if l.Type != raft.LogCommand {
		return nil // Raft handles configuration changes itself
	}
	if a.fatalErr == nil {
		c, err := fsm.Decode(l.Data)
		if err == nil {
			a.count(len(l.Data))
			before := a.machine.FSMVersion()
			result := a.machine.Apply(l.Index, c)
			if before > 0 && a.machine.FSMVersion() > before {
				a.signal() // After this snapshot, a restart replays no entry under the old rules.
			}
			if a.afterApply != nil {
				a.afterApply(a.machine.Snapshot())
			}
			return result
		}
		a.fatalErr = api.Errorf(api.CodeIncompatible,
			"cannot apply Raft log entry %d: %w. Run the version of Cube that wrote the entry, or delete the entire data directory and rejoin the cluster",
			l.Index, err)
		a.fail(a.fatalErr)
	}
	return fsm.Result{Err: a.fatalErr}
}

// ApplyBatch implements raft.BatchingFSM.
func (a *adapter) ApplyBatch(logs []*raft.Log) []any {
	out := make([]any, len(logs))
	for i, l := range logs {
		out[i] = a.Apply(l)
	}
	if len(logs) > 0 {
		a.applied(logs[len(logs)-1])
	}
	return out
}

// Snapshot implements raft.FSM. It is cheap because the state is copy-on-write.
func (a *adapter) Snapshot() (raft.FSMSnapshot, error) {
	if a.fatalErr != nil {
		return nil, a.fatalErr
	}
	a.bytes = 0
	return &persister{a.machine.Snapshot(), a.setLimit}, nil
}

// Restore implements raft.FSM.
func (a *adapter) Restore(r io.ReadCloser) error {
	defer r.Close()
	if a.fatalErr != nil {
		return a.fatalErr
	}
	counted := &counter{r: r}
	if err := a.machine.Restore(counted); err != nil {
		return fmt.Errorf("failed to restore snapshot: %w", err)
	}
	a.bytes = 0
	a.setLimit(counted.bytes)
	a.restored.Store(a.machine.Snapshot().Index())
	return nil
}
