package server

import (
	"context"
	"time"

	"cube/agent/server/sessions"
	"cube/api"
	"cube/internal/signal"
)

// pingTimeout is how long to wait for a ping response from an existing agent with the same node ID.
const pingTimeout = 3 * time.Second

// checkIdentity rejects a node whose ID is already in use by another running agent. This usually means that the data
// directory was copied.
func (s *Server) checkIdentity(ctx context.Context, l *leadership, known, claimed *api.Node) error {
	if known == nil || known.Incarnation == claimed.Incarnation {
		return nil
	}
	if err := s.awaitSessions(ctx, l); err != nil {
		return err
	}
	if l.directory.ServerOf(known.ID, known.Incarnation, time.Now()) == "" {
		return nil
	}
	worker, err := s.workerOf(known.ID)
	if err != nil {
		return nil // the other agent has since disconnected
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	if err := worker.Ping(ctx); err != nil {
		return nil
	}
	return api.Errorf(api.CodeConflict,
		"node %s is already connected from %s. "+
			"If its data directory was copied, start one of the two agents with -new-identity", known.ID, known.Address)
}

// awaitSessions waits until all servers have reported their sessions to this leader, or until the timeout expires.
func (s *Server) awaitSessions(ctx context.Context, l *leadership) error {
	var servers []string
	for _, peer := range s.node.Servers() {
		servers = append(servers, string(peer.ID))
	}
	deadline := time.Now().Add(sessions.InitialReportTimeout)
	for {
		changed := l.directory.Changed.Wait()
		if l.directory.AllReported(servers, time.Now()) {
			return nil
		}
		if !signal.Wait(ctx, changed, deadline) {
			return ctx.Err()
		}
	}
}
