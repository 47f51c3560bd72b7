// Package replica is one server's copy of the cluster's state. It commits writes through Raft, makes reads consistent,
// and knows who leads. Every other subsystem builds on it, and declares the methods that it needs.
package replica

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"cube/agent/server/core/members"
	"cube/agent/server/core/raftnode"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/address"
)

// Self identifies this server.
type Self struct {
	ID        string // Raft ID
	Name      string
	Address   string        // the host:port at which other servers reach this one
	Addresses *address.Book // optional
}

// Replica is safe for concurrent use once Open has returned.
type Replica struct {
	*proposer
	clock
	self    Self
	boot    uint64
	logger  hclog.Logger
	machine *fsm.Machine
	node    *raftnode.Node
	roster  *members.Roster

	inspector Inspector

	leader     leaderView
	leadership atomic.Pointer[Leadership] // nil unless this server is the leader and has caught up
	reads      *verifier

	readCount, snapshots, snapshotTime atomic.Uint64
}

// New returns a replica with an empty state. Until Open has returned, only that state and the server's identity can be
// used. That is enough to observe the first entry, and to greet the servers that Raft connects to.
func New(self Self, roster *members.Roster, logger hclog.Logger) *Replica {
	self.Addresses = cmp.Or(self.Addresses, new(address.Book))
	return &Replica{self: self, boot: rand.Uint64(), logger: logger, machine: fsm.New(), roster: roster}
}

// Open locks the data directory and starts Raft. It fills in the ID, the machine and the logger of c. After a success,
// the caller must close Raft().
func (r *Replica) Open(c raftnode.Config) (err error) {
	c.ID = r.self.ID
	c.Machine = r.machine
	c.Logger = r.logger
	r.node, err = raftnode.Open(c)
	if err != nil {
		return err
	}
	r.proposer = &proposer{raft: r.node, now: r.Now, fsmVersion: r.machine.FSMVersion,
		turns: semaphore.NewWeighted(allTurns)}
	r.group.apply = r.raft.Apply
	r.reads = newVerifier(func() error { return r.node.VerifyLeader().Error() })
	return nil
}

// RunRaft maintains Raft's files until ctx is done. An error is fatal for the server.
func (r *Replica) RunRaft(ctx context.Context) error {
	return r.node.Run(ctx, func(took time.Duration) {
		r.snapshots.Add(1)
		r.snapshotTime.Add(uint64(took))
	})
}

// ID returns this server's Raft ID.
func (r *Replica) ID() string { return r.self.ID }

// Name returns this server's display name.
func (r *Replica) Name() string { return r.self.Name }

// Address returns the host:port at which other servers reach this one.
func (r *Replica) Address() string { return r.self.Address }

// Addresses returns what is known about this machine's addresses.
func (r *Replica) Addresses() *address.Book { return r.self.Addresses }

// PublicAddress returns the best host:port for someone outside the cluster.
func (r *Replica) PublicAddress() string {
	return address.WithHost(r.Address(), r.Addresses().Public())
}

// Boot returns a number that changes each time the server starts.
func (r *Replica) Boot() uint64 { return r.boot }

// Snapshot returns the local state, which may lag behind the cluster's. For a consistent result, use Read.
func (r *Replica) Snapshot() *fsm.Snapshot { return r.machine.Snapshot() }

// Watch returns a channel that is closed at the next change of the key. Call it before Snapshot, to miss no change.
func (r *Replica) Watch(k fsm.WatchKey) <-chan struct{} { return r.machine.Watch(k) }

// FSMVersion returns the version of the state machine that the cluster uses.
func (r *Replica) FSMVersion() uint16 { return r.machine.FSMVersion() }

// Machine returns the state machine, for caches that follow it. Only Raft may apply entries to it.
func (r *Replica) Machine() *fsm.Machine { return r.machine }

// Raft returns the Raft node, for changing the set of servers and for restoring a snapshot. Writes go through Apply.
func (r *Replica) Raft() *raftnode.Node { return r.node }

// Servers returns the Raft configuration. The caller must not modify it.
func (r *Replica) Servers() []raft.Server { return r.node.Servers() }

// Stats counts the replica's work since the server started.
type Stats struct {
	Reads, Snapshots uint64
	SnapshotTime     time.Duration
}

// Stats returns the current counts.
func (r *Replica) Stats() Stats {
	return Stats{r.readCount.Load(), r.snapshots.Load(), time.Duration(r.snapshotTime.Load())}
}

// ClusterID returns the cluster ID, or "" until this server has joined a cluster.
func (r *Replica) ClusterID() string { return r.machine.Snapshot().ClusterID() }

// RestoredCluster returns the cluster's ID if its state has ever been restored from a snapshot or recovered after
// a loss of quorum, and "" otherwise.
func (r *Replica) RestoredCluster() string {
	if snapshot := r.machine.Snapshot(); snapshot.Epoch() > 0 {
		return snapshot.ClusterID()
	}
	return ""
}

// InConfiguration reports whether the server with the given ID is in the Raft configuration.
func (r *Replica) InConfiguration(id string) bool {
	return slices.ContainsFunc(r.node.Servers(), func(p raft.Server) bool { return string(p.ID) == id })
}

// ServerName returns the display name of the server with the given ID.
func (r *Replica) ServerName(id string) string {
	if id == r.self.ID {
		return r.self.Name
	}
	if m, ok := r.roster.Server(id); ok && m.Name != "" {
		return m.Name
	}
	// Gossip doesn't know a server that has been down since before this one started.
	if key := r.Snapshot().MemberKey(id); key != nil && key.Name != "" {
		return key.Name
	}
	return id
}

// ServerAddresses returns the RPC addresses of all servers, which nodes cache for reconnecting.
func (r *Replica) ServerAddresses() []string {
	var out []string
	for _, peer := range r.node.Servers() {
		if peer.Address != members.NoAddress(peer.ID) {
			out = append(out, string(peer.Address))
		}
	}
	return out
}

// OtherVoters returns the IDs of the voters besides this server.
func (r *Replica) OtherVoters() (ids []string) {
	for _, peer := range r.node.Servers() {
		if peer.Suffrage == raft.Voter && string(peer.ID) != r.self.ID {
			ids = append(ids, string(peer.ID))
		}
	}
	return ids
}

// removed reports whether this server is absent from its latest Raft configuration. A removed server receives the log
// entry that removes it but never learns whether the entry was committed. An election could still roll the entry back,
// so the server keeps running.
func (r *Replica) removed() bool {
	return len(r.node.Servers()) > 0 && !r.InConfiguration(r.self.ID)
}

// FindServer returns the ID of the server with the given ID or name. It fails with api.CodeNotFound or
// api.CodeAmbiguous.
func (r *Replica) FindServer(nameOrID string) (string, error) {
	var found []string
	for _, peer := range r.node.Servers() {
		id := string(peer.ID)
		switch nameOrID {
		case id:
			return id, nil
		case r.ServerName(id):
			found = append(found, id)
		}
	}
	switch len(found) {
	case 0:
		return "", api.Errorf(api.CodeNotFound, "no server matches %.80q (name or ID): see 'cube server members'",
			nameOrID)
	case 1:
		return found[0], nil
	}
	return "", api.Errorf(api.CodeAmbiguous, "%d servers are named %q: use an ID", len(found), nameOrID)
}

// Recover makes the server stored in dataDir the cluster's only voter and returns that server. Use it when a majority
// of servers have been permanently lost. The server must not be running. Any log entries that were not replicated to it
// are lost. All other servers must rejoin without their state.
func Recover(dataDir string, logger hclog.Logger) (api.RaftPeer, error) {
	return raftnode.Recover(dataDir, logger)
}
