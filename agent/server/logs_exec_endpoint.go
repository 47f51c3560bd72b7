package server

import (
	"context"
	"io"
	"net/http"
	"time"

	"cube/api"
)

// NodeTransport returns a transport for requests to a node, over its session with this server. ok is false if there is
// no such session, or if the state does not know the node's current incarnation yet.
func (s *Server) NodeTransport(nodeID string) (rt http.RoundTripper, ok bool) {
	n := s.machine.Snapshot().Node(nodeID)
	if n == nil {
		return nil, false
	}
	return s.registry.Transport(nodeID, n.Incarnation)
}

// SessionServer returns the server that has a node's session. ok is false if there is none. Only the leader knows the
// sessions of other servers.
func (s *Server) SessionServer(nodeID string) (serverID string, ok bool) {
	if _, here := s.NodeTransport(nodeID); here {
		return s.cfg.ID, true
	}
	n, t := s.machine.Snapshot().Node(nodeID), s.leadership.Load()
	if n == nil || t == nil {
		return "", false
	}
	holder := t.directory.Holder(nodeID, n.Incarnation, time.Now())
	return holder, holder != "" && holder != s.cfg.ID
}

// workerOf returns the client for a node, directly or through the server that has its session.
func (s *Server) workerOf(nodeID string) (api.Worker, error) {
	if rt, ok := s.NodeTransport(nodeID); ok {
		return s.cfg.NewWorker(rt), nil
	}
	if holder, ok := s.SessionServer(nodeID); ok {
		return s.cfg.NewWorker(relay{s.Transport(holder), nodeID}), nil
	}
	if _, err := s.leading(); err != nil {
		return nil, err
	}
	name := nodeID
	if n := s.machine.Snapshot().Node(nodeID); n != nil {
		name = n.Name
	}
	return nil, api.Errorf(api.CodeUnavailable,
		"node %s is not connected: its logs and live data are unavailable until it reconnects", name)
}

// allocationRow finds an allocation, for a request to its node.
func (s *Server) allocationRow(id string) (row api.AllocationRow, err error) {
	snapshot := s.machine.Snapshot()
	key, err := findAllocation(snapshot, id)
	if err != nil {
		if _, notLeading := s.leading(); notLeading != nil {
			return row, notLeading // the leader may already know the allocation
		}
		return row, err
	}
	row, ok := snapshot.Row(key)
	if !ok {
		return row, api.Errorf(api.CodeNotFound, "allocation %s no longer exists", id)
	}
	return row, nil
}

// Logs implements api.Allocations. The leader can answer for all nodes, and any other server for the nodes that are
// connected to it.
func (s *Server) Logs(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error) {
	row, err := s.allocationRow(id)
	if err != nil {
		return nil, err
	}
	worker, err := s.workerOf(row.Node)
	if err != nil {
		return nil, err
	}
	return worker.Logs(ctx, row.ID, r)
}

// Exec implements api.Allocations. See Logs for which server can answer.
func (s *Server) Exec(ctx context.Context, id string, r api.ExecRequest) (io.ReadWriteCloser, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	row, err := s.allocationRow(id)
	if err != nil {
		return nil, err
	}
	if row.Phase != api.PhaseRunning && (r.Part == "" || row.Phase.Terminal()) {
		if _, err := s.leading(); err != nil {
			return nil, err // the leader may already see it as running
		}
		return nil, api.Errorf(api.CodeConflict, "%s (allocation %.8s) is not running: it is %s",
			api.InstanceName(row.Job, row.Task, row.Slot), s.machine.Snapshot().Text().Format(row.ID), row.Phase)
	}
	worker, err := s.workerOf(row.Node)
	if err != nil {
		return nil, err
	}
	return worker.Exec(ctx, row.ID, r)
}
