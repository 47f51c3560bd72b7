package raftnode

import (
	"sync"

	"github.com/hashicorp/raft"
)

// commitNotifier sends the commit index to followers as soon as it advances. On its own, Raft only sends it with the
// next batch of entries or after Timing.Commit, which would delay assignments for nodes connected to a follower.
//
// A notification for entry N is an empty AppendEntries request with PrevLogEntry and LeaderCommitIndex both set to N.
// Entry N has been applied locally, so it is known to be committed. A follower only accepts the request if it has the
// same entry, in which case all preceding entries match too (the log matching property, section 5.3 of the Raft paper).
// A notification is therefore safe even if it is delayed or the leader changes. If it is lost, normal replication
// delivers the commit index instead. Each follower has at most one notification in flight.
type commitNotifier struct {
	send    func(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error
	sending sync.WaitGroup // tracks in-flight notifications

	mu        sync.Mutex // guards the fields below
	committed position   // last entry applied locally
	term      uint64     // term in which the followers were last updated
	followers map[raft.ServerID]*follower
	closed    bool
}

// position identifies a log entry.
type position struct{ index, term uint64 }

// follower tracks a follower's replication progress.
type follower struct {
	address     raft.ServerAddress
	header      raft.RPCHeader // copied from Raft's last request to the follower
	matchIndex  uint64         // last index that the follower has stored
	commitIndex uint64         // last index that the follower knows is committed
	inFlight    bool
	acksNeeded  int // acknowledgments until it can be the successor again
}

// acknowledged records which entries a follower has stored.
func (a *commitNotifier) acknowledged(id raft.ServerID, address raft.ServerAddress, r *raft.AppendEntriesRequest) {
	matchIndex := r.PrevLogEntry
	if n := len(r.Entries); n > 0 {
		matchIndex = r.Entries[n-1].Index
	}
	if matchIndex == 0 {
		return // a heartbeat
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if r.Term < a.term {
		return
	}
	if r.Term > a.term || a.followers == nil {
		a.term, a.followers = r.Term, make(map[raft.ServerID]*follower)
	}
	f := a.followers[id]
	if f == nil {
		f = new(follower)
		a.followers[id] = f
	}
	f.address = address
	f.acksNeeded = max(0, f.acksNeeded-1)
	f.header = r.RPCHeader
	f.matchIndex = max(f.matchIndex, matchIndex)
	f.commitIndex = max(f.commitIndex, min(r.LeaderCommitIndex, matchIndex))
	a.notify(id, f)
}

// applied records that an entry was applied locally and notifies the followers.
func (a *commitNotifier) applied(l *raft.Log) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.committed = position{l.Index, l.Term}
	for id, f := range a.followers {
		a.notify(id, f)
	}
}

// notify sends the commit index to a follower that has stored the entry but doesn't know yet that it is committed. The
// caller must hold mu.
func (a *commitNotifier) notify(id raft.ServerID, f *follower) {
	c := a.committed
	if a.closed || f.inFlight {
		return
	}
	if f.commitIndex >= c.index || f.matchIndex < c.index {
		return
	}
	f.inFlight = true
	request := &raft.AppendEntriesRequest{
		RPCHeader: f.header, Term: a.term,
		PrevLogEntry: c.index, PrevLogTerm: c.term, LeaderCommitIndex: c.index,
	}
	address := f.address
	a.sending.Go(func() {
		var resp raft.AppendEntriesResponse
		err := a.send(id, address, request, &resp)
		a.mu.Lock()
		defer a.mu.Unlock()
		f.inFlight = false
		if err == nil && resp.Success {
			f.commitIndex = max(f.commitIndex, c.index)
			a.notify(id, f) // More entries may have been committed while the request was in flight.
		}
	})
}

// close prevents new notifications. It doesn't wait for those in flight.
func (a *commitNotifier) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
}
