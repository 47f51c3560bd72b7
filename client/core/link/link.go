// Package link is the node's connection to the servers. It chooses a server and runs a session with it, which registers
// the node, polls for assignments, reports statuses, and follows routes and the tunnel's peers.
package link

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/runner"
	"cube/client/core/state"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
)

const (
	// A node moves on quickly from a server that hangs. But the timeout doubles each time that it expires, so
	// that a slow machine connects in the end.
	connectTimeout    = 5 * time.Second
	maxConnectTimeout = 30 * time.Second

	// Retries use exponential backoff with full jitter, from retryBase up to retryCeiling.
	retryBase    = 100 * time.Millisecond
	retryCeiling = 5 * time.Second
	// stableSession is how long a session must have lasted for the client to reconnect without backoff.
	stableSession = 5 * time.Second
)

// Link keeps the client connected to one of the servers. It is safe for concurrent use.
type Link struct {
	cfg    Config
	log    hclog.Logger
	runner *runner.Handle

	registerSoon chan struct{} // signals that the node needs to re-register

	timeouts int // attempts to connect that have run out of time since the last session; only for Run

	registering sync.Mutex // held while registering

	mu             sync.Mutex // guards the fields below
	cluster        state.Cluster
	pollIndex      uint64    // index for the next poll
	pollNext       api.ID    // see rpc.PollAnswer.Next
	registered     bool      // true if the node has registered since the agent started
	tableCurrent   bool      // true if the routing table's index is valid for the servers' current state
	lastMove       time.Time // when the node last followed a redirect to another server
	moves          int       // redirects that it has followed in quick succession
	avoid          string    // see rpc.PollAnswer.Avoid
	registeredNode *api.Node // the node as last registered
	pendingNode    *api.Node // a changed node whose registration is queued or in flight
	// cancelPoll cancels the in-flight poll when pollIndex changes. It is nil if no poll is in flight.
	cancelPoll        func()
	conn              Conn      // nil if there is no session
	disconnectedSince time.Time // disconnectedSince is zero while the node is connected. See disconnect.go.
	connChanged       signal.Broadcast
	loggedErrors      map[string]string // last error logged for each server, to suppress repeats
}

// New returns a Link that resumes from the saved state of its cluster.
func New(cfg Config, cluster state.Cluster) *Link {
	return &Link{cfg: cfg, log: cfg.Log, runner: cfg.Runner, cluster: cluster,
		registerSoon: make(chan struct{}, 1), loggedErrors: map[string]string{}}
}

// Run keeps the client connected to a server until ctx is done. heard is the latest time at which the servers may have
// counted on the node.
func (l *Link) Run(ctx context.Context, heard time.Time) {
	lastTried := ""
	l.startDisconnected(heard)
	for failures := 0; ctx.Err() == nil; failures++ {
		var gossipChanged <-chan struct{}
		if f := l.cfg.ServersChanged; f != nil {
			gossipChanged = f()
		}
		if joined := l.cfg.Joined; joined != nil && !joined() {
			signal.Wait(ctx, gossipChanged, time.Time{})
			continue
		}
		l.switchToRestoredCluster(ctx)
		servers := l.candidates(lastTried)
		if len(servers) == 0 {
			l.logError("", errors.New("no known servers"))
		}
		for _, addr := range servers {
			start := time.Now()
			lasted, err := l.serve(ctx, addr)
			if ctx.Err() != nil {
				return
			}
			lastTried = addr
			l.logError(addr, err)
			if time.Since(start) >= stableSession { // no extra backoff is needed after a dial timeout
				failures = 0
			}
			if lasted >= stableSession {
				break // start over with the full server list
			}
		}
		signal.Wait(ctx, gossipChanged, time.Now().Add(RetryDelay(failures)))
	}
}

// serve runs a session with the server at addr and returns its duration and the error that ended it.
func (l *Link) serve(ctx context.Context, addr string) (time.Duration, error) {
	dial, cancel := context.WithTimeout(ctx, backoff.Delay(connectTimeout, maxConnectTimeout, l.timeouts))
	conn, err := l.cfg.Connect(dial, addr, Hello{NodeID: l.cfg.NodeID, Name: l.cfg.NodeName,
		Incarnation: l.cfg.Incarnation, ClusterID: l.ClusterState().Cluster})
	deadline, _ := dial.Deadline()
	if err == nil {
		l.timeouts = 0
	} else if !time.Now().Before(deadline) {
		l.timeouts++
	}
	cancel()
	if api.CodeOf(err) == api.CodeNodeRemoved {
		l.runner.Post((*runner.Loop).NodeRemoved)
	}
	if err != nil {
		return 0, err
	}
	start := time.Now()
	s := &session{Link: l, conn: conn, addr: addr, stayUntil: newStayUntil()}
	l.setConn(conn)
	err = s.run(ctx)
	l.setConn(nil)
	if ctx.Err() == nil { // an agent shutdown does not count as a disconnect
		l.disconnected(conn.Heard())
	}
	if e := conn.Close(); err == nil {
		err = e
	}
	return time.Since(start), err
}

// logError logs why the client is not connected. Repeated errors are only logged at debug level.
func (l *Link) logError(addr string, err error) {
	if err == nil {
		return
	}
	if errors.Is(err, errRebalance) || errors.Is(err, errLeaderBusy) {
		l.log.Info("switching to another server", "from", addr, "reason", err)
		return
	}
	l.mu.Lock()
	repeated := l.loggedErrors[addr] == err.Error()
	l.loggedErrors[addr] = err.Error()
	l.mu.Unlock()
	switch {
	case repeated:
		l.log.Debug("not connected to a server, retrying", "server", addr, "error", err)
	case api.CodeOf(err) == api.CodeNodeRemoved:
		l.log.Error("stopping all instances", "error", err)
	default:
		l.log.Warn("not connected to a server, retrying; instances will keep running", "server", addr, "error", err)
	}
}

// Current returns the current session, or false if there is none. Callers may use it for their own requests.
func (l *Link) Current() (Conn, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn, l.conn != nil
}

// CurrentChanged returns a channel that is closed when the current session changes.
func (l *Link) CurrentChanged() <-chan struct{} { return l.connChanged.Wait() }

func (l *Link) setConn(conn Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn = conn
	l.connChanged.Notify()
}

// Resync forces the node to re-register and fetch all assignments.
func (l *Link) Resync() {
	l.mu.Lock()
	l.pollIndex = 0
	if l.cancelPoll != nil {
		l.cancelPoll()
	}
	l.mu.Unlock()
	l.registerAgain()
}

func (l *Link) registerAgain() {
	select {
	case l.registerSoon <- struct{}{}:
	default:
	}
}

// ClusterState returns what the node remembers of its cluster.
func (l *Link) ClusterState() state.Cluster {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cluster
}

// updateClusterState applies change to the client's cluster state and persists the result.
func (l *Link) updateClusterState(change func(*state.Cluster)) {
	l.mu.Lock()
	change(&l.cluster)
	v, err := state.Encode(l.cluster)
	l.mu.Unlock()
	if err == nil && l.cfg.Saver != nil {
		l.cfg.Saver.Put(&state.Changes{Cluster: v})
	}
}

// Rewrite saves the cluster state again and refetches all job versions. It is used to recover from the loss of
// state.db.
func (l *Link) Rewrite() {
	l.updateClusterState(func(*state.Cluster) {})
	l.Resync()
}

// RetryDelay returns a random delay to wait before the next attempt. The maximum delay doubles with each failure.
func RetryDelay(failures int) time.Duration {
	return time.Duration(rand.Int64N(int64(backoff.Delay(retryBase, retryCeiling, failures)))) + time.Millisecond
}
