package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/outbox"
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

// link keeps the client connected to one of the servers.
type link struct {
	c      *Client
	log    hclog.Logger
	runner *runner.Handle
	out    *outbox.Outbox
	save   *state.Saver // nil if the client has no data directory

	registerSoon chan struct{} // signals that the node needs to re-register

	timeouts int // attempts to connect that have run out of time since the last session; only for run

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

func newLink(c *Client, out *outbox.Outbox, save *state.Saver, cluster state.Cluster) *link {
	return &link{c: c, log: c.log, out: out, save: save, cluster: cluster,
		registerSoon: make(chan struct{}, 1), loggedErrors: map[string]string{}}
}

// run keeps the client connected to a server until ctx is done.
func (l *link) run(ctx context.Context) {
	lastTried := ""
	l.startDisconnected(time.Now())
	for failures := 0; ctx.Err() == nil; failures++ {
		var gossipChanged <-chan struct{}
		if f := l.c.cfg.ServersChanged; f != nil {
			gossipChanged = f()
		}
		if joined := l.c.cfg.Joined; joined != nil && !joined() {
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
		signal.Wait(ctx, gossipChanged, time.Now().Add(retryDelay(failures)))
	}
}

// serve runs a session with the server at addr and returns its duration and the error that ended it.
func (l *link) serve(ctx context.Context, addr string) (time.Duration, error) {
	dial, cancel := context.WithTimeout(ctx, backoff.Delay(connectTimeout, maxConnectTimeout, l.timeouts))
	conn, err := l.c.cfg.Connect(dial, addr, Hello{NodeID: l.c.id, Name: l.c.cfg.Name, Incarnation: l.c.incarnation,
		ClusterID: l.clusterState().Cluster})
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
	s := &session{link: l, conn: conn, addr: addr, stayUntil: newStayUntil()}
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
func (l *link) logError(addr string, err error) {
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

func (l *link) setConn(conn Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn = conn
	l.connChanged.Notify()
}

// resync forces the node to re-register and fetch all assignments.
func (l *link) resync() {
	l.mu.Lock()
	l.pollIndex = 0
	if l.cancelPoll != nil {
		l.cancelPoll()
	}
	l.mu.Unlock()
	l.registerAgain()
}

func (l *link) registerAgain() {
	select {
	case l.registerSoon <- struct{}{}:
	default:
	}
}

func (l *link) clusterState() state.Cluster {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cluster
}

// updateClusterState applies change to the client's cluster state and persists the result.
func (l *link) updateClusterState(change func(*state.Cluster)) {
	l.mu.Lock()
	change(&l.cluster)
	v, err := state.Encode(l.cluster)
	l.mu.Unlock()
	if err == nil && l.save != nil {
		l.save.Put(&state.Changes{Cluster: v})
	}
}

// rewrite saves the cluster state again and refetches all job versions. It is used to recover from the loss of
// state.db.
func (l *link) rewrite() {
	l.updateClusterState(func(*state.Cluster) {})
	l.resync()
}

// retryDelay returns a random delay to wait before the next attempt. The maximum delay doubles with each failure.
func retryDelay(failures int) time.Duration {
	return time.Duration(rand.Int64N(int64(backoff.Delay(retryBase, retryCeiling, failures)))) + time.Millisecond
}

// minSession is the minimum time the client stays connected before rebalancing away from a server with too many
// nodes. Random jitter can make the actual time up to twice as long.
const minSession = 5 * time.Minute

// Each node picks a server at random. If a server ends up with more than its share of nodes, it asks some of them to
// switch to another server. The leader does the same when it is busy.
var (
	errRebalance  = errors.New("the server has more connected nodes than its peers")
	errLeaderBusy = errors.New("the leader is offloading its nodes to other servers")
)

// maxGossipCandidates prevents a compromised node from flooding the server list with fake entries.
const maxGossipCandidates = 3

// candidates returns a shuffled list of servers to try. Servers discovered through gossip come first, followed by those
// from earlier sessions. The most recently tried server is moved to the end of the list, as is the leader in a large
// cluster.
func (l *link) candidates(lastTried string) []string {
	out := slices.Clone(l.c.cfg.Servers())
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	out = out[:min(len(out), maxGossipCandidates)]
	known := slices.Clone(l.clusterState().Servers)
	rand.Shuffle(len(known), func(i, j int) { known[i], known[j] = known[j], known[i] })
	for _, s := range known {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, avoid := range []string{l.avoid, lastTried} {
		if i := slices.Index(out, avoid); i >= 0 {
			out = append(slices.Delete(out, i, i+1), avoid)
		}
	}
	return out
}

// isOnlyServer reports whether addr is the only known server.
func (l *link) isOnlyServer(addr string) bool {
	for _, s := range l.candidates("") {
		if s != addr {
			return false
		}
	}
	return true
}

func newStayUntil() time.Time { return time.Now().Add(minSession + rand.N(minSession)) }

// shouldRebalance randomly decides whether to leave a server that has too many nodes. excess is the fraction of nodes
// that should leave and is used as the probability of leaving.
func (s *session) shouldRebalance(excess float64) bool {
	if excess == 0 || s.c.streaming() || time.Now().Before(s.stayUntil) {
		return false
	}
	s.stayUntil = newStayUntil()
	return rand.Float64() < excess && !s.isOnlyServer(s.addr)
}

// shouldLeaveLeader decides whether to follow the leader's request to switch servers. A node that ends up back on the
// leader may be unable to reach the other servers, or they may just have been slow. It tries less and less often.
func (s *session) shouldLeaveLeader(asked bool) bool {
	if !asked || s.c.streaming() || s.isOnlyServer(s.addr) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	since := now.Sub(s.lastMove)
	switch {
	case since < backoff.Delay(stableSession, minSession, s.moves):
		return false
	case since > 2*minSession:
		s.moves = 0
	}
	s.moves++
	s.lastMove = now
	return true
}

// LeavesSlowServer reports whether the node should stop waiting for a server whose machine is up, but which doesn't
// answer. Most nodes only leave if gossip has lost the server. An edge leaves whenever there is another server,
// because it must not miss a deployment. A node that runs a task with stop_on_client_after always leaves, because that
// timer is already running.
func (c *Client) LeavesSlowServer(addr string) bool {
	alive := c.cfg.Servers()
	hasOther := slices.ContainsFunc(alive, func(s string) bool { return s != addr })
	lostByGossip := !slices.Contains(alive, addr)
	if hasOther && lostByGossip {
		return true
	}
	if hasOther && c.node.Describe().Edge != nil {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	var stopsIfDisconnected atomic.Bool
	_ = c.runner.PostAndWait(ctx, func(r *runner.Loop) { // A busy runner is asked again after the next ping.
		for a := range r.Allocations() {
			if a.Ended() {
				continue
			}
			if p := r.Policy(a); p != nil && p.StopDisconnected > 0 {
				stopsIfDisconnected.Store(true)
			}
		}
	})
	return stopsIfDisconnected.Load()
}
