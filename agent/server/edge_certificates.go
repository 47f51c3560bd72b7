package server

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/signal"
)

const (
	// challengeWait limits how long one stuck edge can delay a validation.
	challengeWait = 15 * time.Second
	challengePoll = 50 * time.Millisecond
)

// certificatesFor returns the certificates to send to a node that claims to be an edge. Any node can claim that, so
// private keys are only included if its member record has the edge permission. The result is nil while this server
// can't decrypt anything.
func (s *Server) certificatesFor(snapshot *fsm.Snapshot, nodeID string) *api.CertificateSet {
	key, err := s.clusterKey()
	if err != nil {
		return nil
	}
	set := s.edgeSets.Get(snapshot, key, snapshot.EdgeAllowed(nodeID))
	if set.Denied || snapshot.UIHost().Host == "" {
		return set
	}
	return s.withUIBackend(*set, key, nodeID)
}

// awaitEdges implements certificates.ACMELoop.AwaitEdges. It also waits for edges that are ready but not connected,
// because all edges initially appear disconnected to a new leader.
func (s *Server) awaitEdges(ctx context.Context) {
	deadline := time.Now().Add(challengeWait)
	recent := map[uint64]bool{} // other orders keep changing the set, so accept any version from now on
	for {
		snapshot := s.machine.Snapshot()
		acknowledged, _ := s.connectedEdges(snapshot) // ctx ends if leadership is lost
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
			s.logger.Warn("some edges have not received an ACME challenge; continuing without them",
				"nodes", api.FirstOf(behind, 5))
			return
		}
	}
}

// certificateStatus describes a host's certificate. The result is empty while this server is still joining.
func (s *Server) certificateStatus(snapshot *fsm.Snapshot, h fsm.TLSHost, edges []api.EdgeView) *api.CertificateStatus {
	key, err := s.clusterKey()
	if err != nil {
		return &api.CertificateStatus{}
	}
	hasEdge := slices.ContainsFunc(edges, func(e api.EdgeView) bool { return !e.Denied && e.Status != api.EdgeDown })
	return s.cfg.ACME.Status(snapshot, key, h, hasEdge, time.Now())
}

// CertificateMetrics summarizes the certificates that routes use. It omits host names, because all namespaces can read
// the metrics.
type CertificateMetrics struct {
	FirstExpiry time.Time // zero if there are no certificates
	Pending     int       // hosts for which Cube is trying to get or renew a certificate
}

// CertificateMetrics returns the current values.
func (s *Server) CertificateMetrics() (m CertificateMetrics) {
	snapshot := s.machine.Snapshot()
	edges := s.edgeViews(snapshot)
	for _, h := range snapshot.TLSHosts() {
		c := s.certificateStatus(snapshot, h, edges)
		if !c.NotAfter.IsZero() && (m.FirstExpiry.IsZero() || c.NotAfter.Before(m.FirstExpiry)) {
			m.FirstExpiry = c.NotAfter
		}
		if !c.Since.IsZero() || c.Code == api.ReasonWaitingForEdge {
			m.Pending++
		}
	}
	return m
}
