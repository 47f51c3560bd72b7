package dispatcher

import (
	"net/http"
	"time"

	"cube/api"
	"cube/internal/protocol/rpc"
)

// NodeTransport returns a transport that sends requests over the given node's session with this server. ok is false if
// there is no such session or the node's current incarnation hasn't been recorded in the state yet.
func (s *Service) NodeTransport(nodeID string) (rt http.RoundTripper, ok bool) {
	n := s.replica.Snapshot().Node(nodeID)
	if n == nil {
		return nil, false
	}
	return s.registry.Transport(nodeID, n.Incarnation)
}

// SessionServer returns the ID of the server that a node is connected to, if any. Only the leader knows about
// connections to other servers.
func (s *Service) SessionServer(nodeID string) (serverID string, ok bool) {
	if _, here := s.NodeTransport(nodeID); here {
		return s.replica.ID(), true
	}
	n, l := s.replica.Snapshot().Node(nodeID), s.replica.Leadership()
	if n == nil || l == nil {
		return "", false
	}
	holder := s.Directory(l).ServerOf(nodeID, n.Incarnation, time.Now())
	return holder, holder != "" && holder != s.replica.ID()
}

// Reaches reports whether the leader can start and stop a node's instances right now. n may be nil.
func (s *Service) Reaches(n *api.Node) bool {
	if n == nil || n.Status != api.NodeReady || n.EngineDown() {
		return false
	}
	_, ok := s.SessionServer(n.ID)
	return ok
}

// WorkerOf returns an RPC client for a node.
func (s *Service) WorkerOf(nodeID string) (rpc.Worker, error) {
	transport, err := s.routeTo(nodeID)
	if err != nil {
		return nil, err
	}
	return rpc.NewWorker(transport), nil
}

// WorkerVia returns an RPC client whose calls succeed if the node is connected to the given server. Unlike WorkerOf, it
// works on followers. ok is false if that is this server, and it has no such session.
func (s *Service) WorkerVia(serverID, nodeID string) (w rpc.Worker, ok bool) {
	if serverID != s.replica.ID() {
		return rpc.NewWorker(relay{s.peers.Transport(serverID), nodeID}), true
	}
	transport, ok := s.NodeTransport(nodeID)
	return rpc.NewWorker(transport), ok
}

// RouteToNode returns a transport to the node with the given name or ID prefix.
func (s *Service) RouteToNode(nameOrID string) (http.RoundTripper, error) {
	n, err := s.FindNode(s.replica.Snapshot(), nameOrID)
	if err != nil {
		return nil, err
	}
	return s.routeTo(n.ID)
}

// routeTo returns a transport to a node. If the node is connected to another server, requests are relayed through that
// server. After an election, they wait for the node.
func (s *Service) routeTo(nodeID string) (http.RoundTripper, error) {
	if l := s.replica.Leadership(); l != nil && s.expectsNode(l, nodeID) {
		if _, here := s.NodeTransport(nodeID); !here {
			return expectedRoute{s, nodeID}, nil
		}
	}
	return s.knownRouteTo(nodeID)
}

func (s *Service) knownRouteTo(nodeID string) (http.RoundTripper, error) {
	if rt, ok := s.NodeTransport(nodeID); ok {
		return rt, nil
	}
	if holder, ok := s.SessionServer(nodeID); ok {
		return relay{s.peers.Transport(holder), nodeID}, nil
	}
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return nil, err
	}
	name := nodeID
	if n := s.replica.Snapshot().Node(nodeID); n != nil {
		name = n.Name
	}
	return nil, api.Errorf(api.CodeUnavailable,
		"node %s is not connected: its logs and live data are unavailable until it reconnects", name)
}

// relay sends requests to a node via the server that holds the node's session.
type relay struct {
	via  http.RoundTripper
	node string
}

func (t relay) RoundTrip(r *http.Request) (*http.Response, error) {
	out := r.Clone(r.Context())
	out.URL.Path = "/v1/relay/" + t.node + r.URL.Path
	out.URL.RawPath = ""
	return t.via.RoundTrip(out)
}
