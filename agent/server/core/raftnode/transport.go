package raftnode

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	// transportPool is the number of idle connections per server: one each for entries, heartbeats, commit
	// notifications and votes.
	transportPool = 4
	// transportTimeout is the I/O timeout for Raft RPCs. It matches the disk write timeout.
	transportTimeout = writeTimeout
)

// guardedTransport extends Raft's network transport:
//
//   - A server with a full disk does not start elections (see diskSpace).
//   - A leader with a stalled disk falls silent, so that another server takes over (see watchedStore).
//   - Followers learn immediately which entries are committed (see commitNotifier).
//   - Entries are resent as soon as a follower is back (see reconnects).
//   - A connection belongs to a server, not to an address (see targetOf).
//   - Only heartbeats from the current term bypass raft's main loop.
//
// The last item works around hashicorp/raft #695. Raft handles heartbeats on the connection's goroutine so that disk
// writes don't delay them. As a result, a heartbeat from a newer term can change the term while the main loop is still
// acting as leader, allowing two servers to commit different entries at the same index.
type guardedTransport struct {
	*raft.NetworkTransport
	rpcs chan raft.RPC
	// term returns the current term. It is nil until Raft has started.
	term       atomic.Pointer[func() uint64]
	full       atomic.Pointer[func() bool]               // reports whether the disk is full; can be nil
	stalls     *stalls                                   // set before Raft starts
	heartbeat  atomic.Pointer[raft.AppendEntriesRequest] // the latest one of a leader; can be nil
	preVotes   preVotes
	commits    commitNotifier
	reconnects reconnects
	closed     chan struct{}
	once       sync.Once
	closing    sync.Mutex     // orders the closing of closed and additions to done
	done       sync.WaitGroup // tracks the forwarding goroutine, and heartbeats that bypass the main loop
}

// newTransport returns a transport. The caller must close it.
func newTransport(stream raft.StreamLayer, logger hclog.Logger) *guardedTransport {
	t := &guardedTransport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:  stream,
			MaxPool: transportPool,
			// Disable pipelining. It gains little because we send a few large entries, and a pipeline can get stuck
			// (hashicorp/raft #612).
			MaxRPCsInFlight:         1,
			Timeout:                 transportTimeout,
			Logger:                  logger,
			MsgpackUseNewTimeFormat: true,
		}),
		rpcs:   make(chan raft.RPC),
		closed: make(chan struct{}),
		stalls: &stalls{},
	}
	t.commits.send = t.appendEntries
	t.done.Go(t.forward)
	return t
}

// AppendEntries implements raft.Transport.
func (t *guardedTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if isHeartbeat(args) {
		err := t.appendEntries(id, target, args, resp)
		if err == nil {
			t.reconnects.reached(id)
		}
		return err
	}
	reached := t.reconnects.next(id) // subscribe first so that a heartbeat during the request isn't missed
	err := t.appendEntries(id, target, args, resp)
	switch {
	case err != nil:
		t.reconnects.wait(reached)
	case resp.Success:
		t.commits.acknowledged(id, target, args)
	}
	return err
}

func (t *guardedTransport) appendEntries(id raft.ServerID, address raft.ServerAddress,
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.stalls.active() {
		return errors.New("this server's disk is unresponsive")
	}
	return retryStale(func() error { return t.NetworkTransport.AppendEntries(id, targetOf(id, address), args, resp) })
}

// RequestVote implements raft.Transport.
func (t *guardedTransport) RequestVote(id raft.ServerID, address raft.ServerAddress,
	args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return retryStale(func() error { return t.NetworkTransport.RequestVote(id, targetOf(id, address), args, resp) })
}

// retryStale repeats a request until it gets a connection that is still open. Followers don't talk to each other, so an
// idle connection may be older than the other server's last restart. A lost request is costly. Raft only asks for a
// vote once in an election, and a follower that misses a new leader's first entries starts another election.
func retryStale(request func() error) (err error) {
	for range transportPool + 1 {
		err = request()
		stale := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
		if !stale {
			break
		}
	}
	return err
}

// TimeoutNow implements raft.Transport.
func (t *guardedTransport) TimeoutNow(id raft.ServerID, address raft.ServerAddress,
	args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.NetworkTransport.TimeoutNow(id, targetOf(id, address), args, resp)
}

// InstallSnapshot implements raft.Transport.
func (t *guardedTransport) InstallSnapshot(id raft.ServerID, address raft.ServerAddress,
	args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.NetworkTransport.InstallSnapshot(id, targetOf(id, address), args, resp, data)
}

// isHeartbeat reports whether a request is a heartbeat, using the same criteria as hashicorp/raft.
func isHeartbeat(r *raft.AppendEntriesRequest) bool {
	return len(r.Entries) == 0 && r.PrevLogEntry == 0 && r.PrevLogTerm == 0 && r.LeaderCommitIndex == 0
}

// forward relays incoming requests to Raft's consumer channel.
func (t *guardedTransport) forward() {
	in := t.NetworkTransport.Consumer()
	for {
		select {
		case rpc := <-in:
			t.enqueue(rpc)
		case <-t.closed:
			return
		}
	}
}

func (t *guardedTransport) enqueue(rpc raft.RPC) {
	select {
	case t.rpcs <- rpc:
	case <-t.closed:
		rpc.Respond(nil, raft.ErrTransportShutdown)
	}
}

// Consumer implements raft.Transport.
func (t *guardedTransport) Consumer() <-chan raft.RPC { return t.rpcs }

// SetHeartbeatHandler implements raft.Transport.
func (t *guardedTransport) SetHeartbeatHandler(fast func(raft.RPC)) {
	if fast == nil {
		t.NetworkTransport.SetHeartbeatHandler(nil)
		return
	}
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if t.sameTerm(rpc) && t.beginHeartbeat() {
			defer t.done.Done()
			t.heartbeat.Store(rpc.Command.(*raft.AppendEntriesRequest))
			fast(rpc)
			return
		}
		t.enqueue(rpc)
	})
}

// beginHeartbeat makes Close wait for a heartbeat, or returns false if it is too late. A candidate stores its term when
// it gets a heartbeat, and Raft panics if the store has been closed.
func (t *guardedTransport) beginHeartbeat() bool {
	t.closing.Lock()
	defer t.closing.Unlock()
	select {
	case <-t.closed:
		return false
	default:
		t.done.Add(1)
		return true
	}
}

func (t *guardedTransport) sameTerm(rpc raft.RPC) bool {
	term := t.term.Load()
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	return ok && term != nil && req.Term == (*term)()
}

// setTerm sets the function that returns the current term.
func (t *guardedTransport) setTerm(current func() uint64) { t.term.Store(&current) }

// Close implements raft.WithClose. It waits for the transport's goroutines to exit.
func (t *guardedTransport) Close() error {
	t.closing.Lock()
	t.once.Do(func() { close(t.closed) })
	t.closing.Unlock()
	t.reconnects.close()
	t.commits.close()
	err := t.NetworkTransport.Close() // This also closes all open connections, so the wait below won't block for long.
	t.commits.sending.Wait()
	t.done.Wait()
	return err
}
