package raftnode

import (
	"sync"

	"github.com/hashicorp/raft"
)

// commitNotifier tells followers immediately which entries are committed. Raft would only tell them with the next
// entries, or after Timing.Commit. A node with a session to a follower would have to wait that long for its
// assignments.
//
// An announcement is an ordinary AppendEntries request without entries: it follows entry N of term T, and says that N
// is committed. This is always safe. Entry N is applied here, so it is committed. And a follower that has an entry with
// the same index and term also has all entries before it (Raft, section 5.3, log matching property). So an announcement
// is still correct if it arrives late or under another leader, and if it is lost, Raft catches up. Each follower gets
// one announcement at a time.
type commitNotifier struct {
	send    func(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error
	sending sync.WaitGroup // goroutines that send announcements

	mu        sync.Mutex // guards the fields below
	committed position   // latest entry applied here
	term      uint64     // term of the followers' responses
	followers map[raft.ServerID]*follower
	closed    bool
}

// position identifies a log entry.
type position struct{ index, term uint64 }

// follower is what the leader knows about a follower.
type follower struct {
	address     raft.ServerAddress
	header      raft.RPCHeader // header that raft uses for it
	leader      []byte
	matchIndex  uint64 // latest entry that it has stored
	commitIndex uint64 // latest entry that it knows to be committed
	inFlight    bool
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
	f.header = r.RPCHeader
	f.leader = r.Leader
	f.matchIndex = max(f.matchIndex, matchIndex)
	f.commitIndex = max(f.commitIndex, min(r.LeaderCommitIndex, matchIndex))
	a.notify(id, f)
}

// applied records that an entry was applied here.
func (a *commitNotifier) applied(l *raft.Log) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.committed = position{l.Index, l.Term}
	for id, f := range a.followers {
		a.notify(id, f)
	}
}

// notify starts an announcement if the follower has a committed entry but does not know that it is committed. The
// caller must hold mu.
func (a *commitNotifier) notify(id raft.ServerID, f *follower) {
	c := a.committed
	if a.closed || f.inFlight || f.commitIndex >= c.index || f.matchIndex < c.index {
		return
	}
	f.inFlight = true
	request := &raft.AppendEntriesRequest{
		RPCHeader: f.header, Leader: f.leader, Term: a.term,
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
			a.notify(id, f) // there may be newer entries
		}
	})
}

// close stops new announcements. Use sending to wait for the others.
func (a *commitNotifier) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
}
