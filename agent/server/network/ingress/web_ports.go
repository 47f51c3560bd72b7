package ingress

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/scheduler"
)

// CheckWebPorts refuses jobs after which both routes and a task would need an edge's port 80 or 443. It only provides
// an early error. Without it, the scheduler would still avoid such an edge, and the edge would keep its ports.
func CheckWebPorts(ctx context.Context, snapshot *fsm.Snapshot, jobs ...*api.Job) error {
	submitted := map[string]*api.Job{}
	for _, j := range jobs {
		submitted[j.Name] = j
	}
	submitsRoutes := slices.ContainsFunc(jobs, (*api.Job).HasRoutes)
	if !submitsRoutes && !snapshot.ServesRoutes(slices.Collect(maps.Keys(submitted))...) {
		return nil
	}
	for _, j := range jobs {
		for _, t := range j.Tasks {
			if n, p := blockingEdge(snapshot, j, t); n != nil {
				return view.ErrorInFile(api.CodeConflict, j, p.Claim(j.Name, t.Name).Errorf("task %q wants port %d, which the edge on %s needs for routes. Give the task a route instead, choose another port, or remove all routes (see 'cube route')",
					t.Name, n.EdgePortIn(p), n.Name).Field)
			}
		}
	}
	return checkFirstRoute(ctx, snapshot, submitted)
}

// nodesWithRoutes yields the nodes as they are once the cluster has a route.
func nodesWithRoutes(snapshot *fsm.Snapshot) iter.Seq[*api.Node] {
	return func(yield func(*api.Node) bool) {
		if only := localEdgeCandidate(snapshot); only != nil {
			edge := *only
			edge.Edge = &api.EdgeInfo{HTTPPort: 80, HTTPSPort: 443, Local: true}
			edge.Attributes = maps.Clone(only.Attributes)
			edge.Attributes["edge.bind"] = "127.0.0.1"
			yield(&edge)
			return
		}
		for n := range snapshot.Nodes() {
			if !yield(n) {
				return
			}
		}
	}
}

// contestedPort returns a port of the task that the node's edge needs.
func contestedPort(n *api.Node, t *api.Task) (p api.Port, found bool) {
	for _, p := range t.Ports {
		if n.EdgePortIn(p) != 0 {
			return p, true
		}
	}
	return p, false
}

// blockingEdge returns an edge that needs one of the task's ports, or nil if the task can run elsewhere.
func blockingEdge(snapshot *fsm.Snapshot, j *api.Job, t *api.Task) (edge *api.Node, port api.Port) {
	if !slices.ContainsFunc(t.Ports, api.Port.Published) || scaledToZero(j, t) {
		return nil, port
	}
	allows := scheduler.Allows(j, t)
	for n := range nodesWithRoutes(snapshot) {
		if !allows(n) {
			continue
		}
		p, found := contestedPort(n, t)
		if !found {
			return nil, port
		}
		edge, port = n, p
	}
	return edge, port
}

// checkFirstRoute refuses the cluster's first route while an instance has an edge's port, and is going to keep it.
func checkFirstRoute(ctx context.Context, snapshot *fsm.Snapshot, submitted map[string]*api.Job) error {
	if snapshot.ServesRoutes() {
		return nil
	}
	for n := range nodesWithRoutes(snapshot) {
		if n.Edge == nil {
			continue
		}
		for row := range snapshot.NodeRows(n.ID) {
			if row.Phase.Terminal() || row.Desired != api.DesiredRun {
				continue
			}
			j := cmp.Or(submitted[row.Job], snapshot.Job(row.Job))
			if j == nil || j.Stopped || j.Task(row.Task) == nil {
				continue
			}
			if p, found := contestedPort(n, j.Task(row.Task)); found {
				holder := "a job in another namespace"
				if api.PermissionsFrom(ctx).Sees(j.Name) {
					holder = fmt.Sprintf("job %q", j.Name)
				}
				return api.Errorf(api.CodeConflict, "a route needs port %d of the edge on %s, but %s has it. First give that job a route or another port instead, or stop it",
					n.EdgePortIn(p), n.Name, holder)
			}
		}
	}
	return nil
}
