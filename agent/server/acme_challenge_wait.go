package server

import (
	"context"
	"time"

	"cube/api"
	"cube/internal/signal"
)

const (
	// challengeWait limits how long one stuck edge can delay a validation.
	challengeWait = 15 * time.Second
	challengePoll = 50 * time.Millisecond
)

// awaitEdges implements certificates.ACMELoop.AwaitEdges. It also waits for edges that are ready but not connected,
// because all edges initially appear disconnected to a new leader.
func (s *Server) awaitEdges(ctx context.Context) {
	deadline := time.Now().Add(challengeWait)
	recent := map[uint64]bool{} // other orders keep changing the set, so accept the current or any later version
	for {
		snapshot := s.machine.Snapshot()
		acknowledged, _ := s.connectedEdges(snapshot) // ctx is canceled if leadership is lost
		var behind []string
		for n := range snapshot.Nodes() {
			if n.Edge == nil || n.Status != api.NodeReady {
				continue
			}
			if set := s.certificatesFor(snapshot, n.ID); set != nil {
				recent[set.Version] = true
			}
			if !recent[acknowledged[n.ID].Certificates] {
				behind = append(behind, n.Name)
			}
		}
		if len(behind) == 0 || !signal.Pause(ctx, challengePoll) {
			return
		}
		if time.Now().After(deadline) {
			s.logger.Warn("some edges have not received an ACME challenge; continuing without those edges",
				"nodes", api.FirstOf(behind, 5))
			return
		}
	}
}
