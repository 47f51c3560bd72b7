package server

import (
	"context"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/api/doctor"
	"cube/fsm"
)

// Diagnose implements api.Doctor. Without a leader, it only checks the nodes that are connected to this server.
func (s *Server) Diagnose(ctx context.Context, r api.DoctorRequest) (*api.DoctorReport, error) {
	if err := doctor.CheckNames(r.Ignore); err != nil {
		return nil, err
	}
	select {
	case s.diagnosing <- struct{}{}:
		defer func() { <-s.diagnosing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	// A new leader would report nodes as disconnected until it has heard from the other servers.
	if _, leading, _ := s.LeaderInfo(); leading {
		l, err := s.currentLeadership()
		if err == nil {
			err = s.awaitSessions(ctx, l)
		}
		if err != nil {
			return nil, err
		}
	}
	status, _, err := s.statusWithAllProblems(ctx, api.Query{Stale: true})
	if err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	facts := s.knownFacts(ctx, snapshot, status)
	var images imageChecks
	if !slices.Contains(r.Ignore, doctor.ImageCheck) {
		images = assignImageChecks(snapshot, func(node string) bool { return s.reachableWorker(node) != nil })
	}
	var all sync.WaitGroup
	for i := range facts.Servers {
		all.Go(func() { s.askServer(ctx, &facts.Servers[i]) })
	}
	askNodes(ctx, facts.Nodes, images.byNode, s.reachableWorker)
	all.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	report := doctor.Diagnose(facts, r.Ignore)
	report.ImagesOmitted = images.omitted
	return report, nil
}

// knownFacts returns the facts that are available locally, without querying other agents.
func (s *Server) knownFacts(ctx context.Context, snapshot *fsm.Snapshot, status *api.ClusterStatus) *doctor.Facts {
	f := &doctor.Facts{Now: time.Now(), Dev: s.cfg.Dev, Status: status, Self: s.cfg.ID}
	members, _ := s.Members(ctx) // never fails
	for _, server := range status.Servers {
		m := doctor.Machine{ID: server.ID, Name: server.Name, Version: server.Version, Server: server}
		for _, member := range members {
			if member.Role == api.RoleServer && member.ID == server.ID {
				m.Version = member.Version // available even if the server is unhealthy
				m.Gossip = member.Status
				m.NodeID = member.NodeID
				m.Incompatible = member.Incompatible
			}
		}
		f.Servers = append(f.Servers, m)
	}
	for n := range snapshot.Nodes() {
		f.Nodes = append(f.Nodes,
			doctor.Machine{ID: n.ID, Name: n.Name, Version: n.Version, Gossip: s.roster.Node(n.ID), Node: n})
	}
	for range snapshot.RoutedJobs() {
		f.Routed = true
		break
	}
	if api.PermissionsFrom(ctx).Allows(api.CapAccess, api.AllNamespaces) {
		f.Tokens = selectTokens(snapshot, func(api.Token) bool { return true })
	}
	return f
}

// reachableWorker returns a client for a node, or nil if the node has no session. Disconnected nodes are already
// reported in the cluster status.
func (s *Server) reachableWorker(node string) api.Worker {
	w, err := s.workerOf(node)
	if err != nil {
		return nil
	}
	return w
}
