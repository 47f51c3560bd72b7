package routehealth

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	// reportLifetime covers an election, or the restart of an edge's agent.
	reportLifetime = 6 * rpc.RouteReportInterval
	// refreshInterval limits the writes for a job whose failures only change in their details.
	refreshInterval = time.Minute
	// percentDrift is how far the stored share of failures may be off.
	percentDrift = 15
)

// tracker combines the edges' reports during one leadership.
type tracker struct {
	loop.State
	received signal.Broadcast
	started  time.Time            // only used by run
	written  map[string]time.Time // by job; only used by run

	mu      sync.Mutex
	reports map[string]report // by node ID
}

type report struct {
	at      time.Time
	failing []rpc.FailingRoute
}

// sighting is one edge's view of a failing route.
type sighting struct {
	rpc.FailingRoute
	edge     string
	failedAt time.Time
}

func (t *tracker) add(r *rpc.RouteReport) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reports[r.Node] = report{t.Now(), r.Failing}
	t.received.Notify()
}

func (t *tracker) run(ctx context.Context) error {
	t.started = t.Now()
	t.written = map[string]time.Time{}
	return loop.Run(ctx, t.Now, t.pass)
}

func (t *tracker) pass(now time.Time) (loop.Wakeup, error) {
	wake := loop.Wakeup{Changes: [4]<-chan struct{}{t.received.Wait(), t.Watch(fsm.TableNodes),
		t.Watch(fsm.TableRoutes)}, Pause: time.Second}
	s := t.Machine.Snapshot()
	seen, edges := t.sightings(s, now), len(s.TrustedEdges())
	// A missing report only means that a route has recovered if there are edges, and they have had time to report.
	informed := edges > 0 && now.Sub(t.started) >= reportLifetime
	maps.DeleteFunc(t.written, func(_ string, at time.Time) bool { return now.Sub(at) >= refreshInterval })
	down, anyUp := edgeStates(s)
	for j := range s.RoutedJobs() {
		stored, found := s.RouteFailures(j.Name), failuresOf(s, j, seen, edges)
		if !anyUp && down != "" {
			found = withoutEdge(s, j, down)
		}
		if len(stored)+len(found) == 0 {
			continue
		}
		wake.At = now.Add(rpc.RouteReportInterval)
		for _, f := range stored {
			edgeIsBack := f.Cause == api.OutcomeNoEdge && anyUp
			if !informed && !edgeIsBack {
				found = append(found, f)
			}
		}
		slices.SortStableFunc(found, func(a, b api.RouteFailure) int { return cmp.Compare(a.Route, b.Route) })
		found = slices.CompactFunc(found, func(a, b api.RouteFailure) bool { return a.Route == b.Route })
		if t.upToDate(j.Name, stored, found) {
			continue
		}
		if err := t.Apply(&fsm.SetRouteFailures{Job: j.Name, Failures: found}); err != nil {
			return wake, fmt.Errorf("failed to record the failing routes of job %q: %w", j.Name, err)
		}
		t.written[j.Name] = now
	}
	return wake, nil
}

// edgeStates returns the name of an edge node that is down, if any. It skips edges that only listen on loopback.
func edgeStates(s *fsm.Snapshot) (down string, anyUp bool) {
	for _, n := range s.Edges() {
		if n.Edge.Local {
			continue
		}
		if n.Status == api.NodeDown {
			down = cmp.Or(down, n.Name)
		} else {
			anyUp = true
		}
	}
	return down, anyUp
}

// withoutEdge returns the failures that no edge is left to report.
func withoutEdge(s *fsm.Snapshot, j *api.Job, edge string) (found []api.RouteFailure) {
	for _, c := range j.RouteClaims() {
		if s.ShouldServe(j.Name, c.Name) {
			found = append(found,
				api.RouteFailure{Route: c.Name, Cause: api.OutcomeNoEdge, Percent: 100, Edge: edge, Down: true})
		}
	}
	return found
}

func (t *tracker) upToDate(job string, stored, found []api.RouteFailure) bool {
	_, fresh := t.written[job]
	return slices.EqualFunc(stored, found, func(a, b api.RouteFailure) bool {
		if a.Route != b.Route || a.Down != b.Down {
			return false
		}
		drift := max(a.Percent-b.Percent, b.Percent-a.Percent)
		similar := a.Cause == b.Cause && a.Edge == b.Edge && drift < percentDrift
		return fresh || similar
	})
}

// sightings discards the reports that have expired, and indexes the others.
func (t *tracker) sightings(s *fsm.Snapshot, now time.Time) map[rpc.RouteKey][]sighting {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.reports, func(_ string, r report) bool { return now.Sub(r.at) >= reportLifetime })
	seen := map[rpc.RouteKey][]sighting{}
	for node, r := range t.reports {
		for _, f := range r.failing {
			seen[f.RouteKey] = append(seen[f.RouteKey], sighting{f, s.NodeName(node), r.at.Add(-f.Age)})
		}
	}
	return seen
}

func failuresOf(s *fsm.Snapshot, j *api.Job, seen map[rpc.RouteKey][]sighting, edges int) (found []api.RouteFailure) {
	add := func(task, name string, key rpc.RouteKey) {
		all := slices.DeleteFunc(slices.Clone(seen[key]), func(x sighting) bool {
			return deployedSince(s, j, x) || hasInstanceAgain(s, j.Name, task, name, x)
		})
		if len(all) > 0 && s.ShouldServe(j.Name, name) {
			found = append(found, combine(name, all, edges))
		}
	}
	for _, t := range j.Tasks {
		service := api.ServiceName(j.Name, t.Name)
		for _, r := range t.Routes {
			add(t.Name, r.Pattern(), rpc.RouteKey{Service: service, Pattern: r.Pattern()})
		}
		for _, e := range t.Exposes {
			add(t.Name, e.Name(t), rpc.RouteKey{Service: service, Exposed: e.Port})
		}
	}
	return found
}

// deployedSince reports whether a new version has been deployed since the last failure. An edge without visitors
// can't notice that the route works again.
func deployedSince(s *fsm.Snapshot, j *api.Job, x sighting) bool {
	d := s.Deployment(j.Name)
	if d == nil || d.Status != api.DeploymentSuccessful {
		return false
	}
	return d.ModifiedAt.After(x.failedAt) && x.Age >= reportLifetime
}

// hasInstanceAgain reports whether a route lacked an instance, and its task has got one since the last failure. A
// failure that is already announced takes longer to end, because the instance may keep crashing.
func hasInstanceAgain(s *fsm.Snapshot, job, task, route string, x sighting) bool {
	announced := slices.ContainsFunc(s.RouteFailures(job), func(f api.RouteFailure) bool { return f.Route == route })
	if x.Cause != api.OutcomeNoInstance {
		return false
	}
	if announced && x.Age < reportLifetime {
		return false
	}
	for row := range s.JobRows(job) {
		state, listed := row.EndpointState()
		healthy := listed && state == model.EndpointHealthy
		if row.Task != task || !healthy {
			continue
		}
		if a, _ := s.Allocation(row.ID); a.ModifiedAt.After(x.failedAt) {
			return true
		}
	}
	return false
}

func combine(route string, all []sighting, edges int) api.RouteFailure {
	slices.SortFunc(all, func(a, b sighting) int { return cmp.Or(b.Percent-a.Percent, cmp.Compare(a.edge, b.edge)) })
	worst := all[0]
	// A failure of the instances looks the same from every edge. A failure of one edge says nothing about the others.
	local := worst.Cause == api.OutcomeUnreachable || worst.Cause == api.OutcomeEdgeRefused
	affectsAllEdges := !local || len(all) >= edges
	return api.RouteFailure{Route: route, Cause: worst.Cause, Percent: worst.Percent, Edge: worst.edge,
		Down: all[len(all)-1].Percent == 100 && affectsAllEdges}
}
