package dispatcher

import (
	"context"
	"net/http"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/sessions"
	"cube/api"
	"cube/fsm"
)

// reconnectWait is how long after an election a call waits for its node. A node that was connected to a silent leader
// first has to notice that.
const reconnectWait = 30 * time.Second

// expectedNodes are the nodes that were ready when a leadership began. A new leader knows no sessions, so until it has
// heard of such a node, it can't say that the node is gone. The value is immutable.
type expectedNodes struct {
	since time.Time
	ids   map[string]bool
}

func newExpectedNodes(snapshot *fsm.Snapshot) expectedNodes {
	e := expectedNodes{since: time.Now(), ids: map[string]bool{}}
	for n := range snapshot.Nodes() {
		if n.Status == api.NodeReady {
			e.ids[n.ID] = true
		}
	}
	return e
}

// expectsNode reports whether a new leader still waits for a node that is probably connected, or about to be.
func (s *Service) expectsNode(l *replica.Leadership, id string) bool {
	e, n := s.expected.Get(l), s.replica.Snapshot().Node(id)
	if time.Since(e.since) >= reconnectWait || !e.ids[id] {
		return false
	}
	if n == nil || n.Status != api.NodeReady {
		return false
	}
	return s.Directory(l).Contact(id, time.Now()).LastSeen.IsZero()
}

// AwaitNode waits until a new leader knows whether a node is connected. At other times, it returns at once.
func (s *Service) AwaitNode(ctx context.Context, id string) {
	if l := s.replica.Leadership(); l != nil {
		s.awaitNode(ctx, l, id, reconnectWait)
	}
}

// AwaitNodes is like AwaitNode for all selected nodes. It only waits as long as the servers need to report, because the
// previous leader's own node may be among them.
func (s *Service) AwaitNodes(ctx context.Context, selects func(*api.Node) bool) {
	l := s.replica.Leadership()
	if l == nil {
		return
	}
	for n := range s.replica.Snapshot().Nodes() {
		if selects(n) {
			s.awaitNode(ctx, l, n.ID, sessions.InitialReportTimeout)
		}
	}
}

func (s *Service) awaitNode(ctx context.Context, l *replica.Leadership, id string, sinceElection time.Duration) {
	deadline := s.expected.Get(l).since.Add(sinceElection)
	for time.Now().Before(deadline) {
		reported := s.Directory(l).Changed.Wait()
		changed := s.replica.Watch(fsm.WatchKey{Table: fsm.TableNodes, Key: id})
		if !s.expectsNode(l, id) {
			return
		}
		select {
		case <-reported:
		case <-changed:
		case <-time.After(time.Until(deadline)):
		case <-l.Context().Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

// expectedRoute delays each request until a new leader knows whether the node is connected.
type expectedRoute struct {
	service *Service
	node    string
}

func (t expectedRoute) RoundTrip(r *http.Request) (*http.Response, error) {
	t.service.AwaitNode(r.Context(), t.node)
	route, err := t.service.knownRouteTo(t.node)
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	return route.RoundTrip(r)
}
