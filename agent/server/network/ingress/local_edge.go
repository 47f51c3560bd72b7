package ingress

import (
	"context"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

const (
	localEdgeTimeout = 30 * time.Second // starting a process is slow on a busy machine
	localEdgeRetry   = 2 * time.Second  // the node usually just hasn't connected to a new leader yet
)

// localEdgeCandidate returns the node that serves routes without being asked, or nil. That is the only node of a
// cluster on one machine. It only listens on loopback, because submitting a job must not open a machine to strangers.
func localEdgeCandidate(snapshot *fsm.Snapshot) (only *api.Node) {
	for n := range snapshot.Nodes() {
		if only != nil { // There is a second node.
			return nil
		}
		if n.Status != api.NodeReady || n.SourceAddress != "" {
			return nil
		}
		if !snapshot.EdgeAllowed(n.ID) || n.Attributes[api.AttributeEdgeUndecided] == "" {
			return nil
		}
		only = n
	}
	return only
}

// startLocalEdge makes the candidate an edge as soon as a job needs one.
func (s *Service) startLocalEdge(ctx context.Context) error {
	state := s.replica.LoopState("edge")
	return loop.Run(ctx, state.Now, func(now time.Time) (next loop.Wakeup, _ error) {
		next.Changes[0] = state.Watch(fsm.TableRoutes)
		if !hasRoutes(s.replica.Snapshot()) {
			return next, nil
		}
		next.Changes[1] = state.Watch(fsm.TableNodes)
		next.Pause = loop.MigrationInterval
		n := localEdgeCandidate(s.replica.Snapshot())
		if n == nil {
			return next, nil
		}
		ctx, cancel := context.WithTimeout(ctx, localEdgeTimeout)
		defer cancel()
		worker, err := s.dispatcher.WorkerOf(n.ID)
		if err == nil {
			err = worker.SetEdgeMode(ctx, api.EdgeModeLocal)
		}
		if err != nil { // The routes' problem tells the user which command shows the error.
			s.logger.Debug("failed to make the only node an edge", "node", n.Name, "error", err)
			next.At = now.Add(localEdgeRetry)
		}
		return next, nil
	})
}

func hasRoutes(snapshot *fsm.Snapshot) bool {
	for range snapshot.RoutedJobs() {
		return true
	}
	return false
}

// edgeProblem explains why the edges don't serve a route to those that it is meant for, or returns "".
func edgeProblem(snapshot *fsm.Snapshot, route *api.Route, edges []api.EdgeView) string {
	if len(edges) == 0 {
		for n := range snapshot.Nodes() {
			if n.Ready() && n.Attributes[api.AttributeEdgeUndecided] != "" {
				return wording.NoEdge(n.Name)
			}
		}
	}
	if problem := wording.EdgeProblem(edges); problem != "" {
		return problem
	}
	localRoute := route != nil && (route.Host == api.PublicIPHost || strings.HasSuffix("."+route.Host, ".localhost"))
	if localRoute || slices.ContainsFunc(edges, func(e api.EdgeView) bool { return !e.Local }) {
		return ""
	}
	return wording.LocalEdge(edges[0].Name)
}
