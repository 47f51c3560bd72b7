package server

import (
	"net/http"
	"time"

	"cube/api"
)

// NodeTransport returns a transport that sends requests over the given node's session with this server. ok is false if
// there is no such session or the node's current incarnation hasn't been recorded in the state yet.
func (s *Server) NodeTransport(nodeID string) (rt http.RoundTripper, ok bool) {
	n := s.machine.Snapshot().Node(nodeID)
	if n == nil {
		return nil, false
	}
	return s.registry.Transport(nodeID, n.Incarnation)
}

// SessionServer returns the ID of the server that a node is connected to, if any. Only the leader knows about
// connections to other servers.
func (s *Server) SessionServer(nodeID string) (serverID string, ok bool) {
	if _, here := s.NodeTransport(nodeID); here {
		return s.cfg.ID, true
	}
	n, t := s.machine.Snapshot().Node(nodeID), s.leadership.Load()
	if n == nil || t == nil {
		return "", false
	}
	holder := t.directory.ServerOf(nodeID, n.Incarnation, time.Now())
	return holder, holder != "" && holder != s.cfg.ID
}

// workerOf returns an RPC client for a node.
func (s *Server) workerOf(nodeID string) (api.Worker, error) {
	transport, err := s.routeTo(nodeID)
	if err != nil {
		return nil, err
	}
	return s.cfg.NewWorker(transport), nil
}

// RouteToNode returns a transport to the node with the given name or ID prefix.
func (s *Server) RouteToNode(nameOrID string) (http.RoundTripper, error) {
	n, err := s.findNode(s.machine.Snapshot(), nameOrID)
	if err != nil {
		return nil, err
	}
	return s.routeTo(n.ID)
}

// routeTo returns a transport to a node. If the node is connected to another server, requests are relayed through that
// server.
func (s *Server) routeTo(nodeID string) (http.RoundTripper, error) {
	if rt, ok := s.NodeTransport(nodeID); ok {
		return rt, nil
	}
	if holder, ok := s.SessionServer(nodeID); ok {
		return relay{s.Transport(holder), nodeID}, nil
	}
	if _, err := s.currentLeadership(); err != nil {
		return nil, err
	}
	name := nodeID
	if n := s.machine.Snapshot().Node(nodeID); n != nil {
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
