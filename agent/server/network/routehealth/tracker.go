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
	samples  SampleReader
	received signal.Broadcast
	started  time.Time                  // only used by run
	written  map[string]time.Time       // by job; only used by run
	refuted  map[rpc.RouteKey]time.Time // when earlier failures were found to be over; only used by run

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
	t.refuted = map[rpc.RouteKey]time.Time{}
	return loop.Run(ctx, t.Now, func(now time.Time) (loop.Wakeup, error) { return t.pass(ctx, now) })
}

func (t *tracker) pass(ctx context.Context, now time.Time) (loop.Wakeup, error) {
	wake := loop.Wakeup{Changes: [4]<-chan struct{}{t.received.Wait(), t.Watch(fsm.TableNodes),
		t.Watch(fsm.TableRoutes)}, Pause: time.Second}
	s := t.Machine.Snapshot()
	seen, edges := t.sightings(s, now), len(s.TrustedEdges())
	t.dropRefuted(ctx, s, seen, now)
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

// dropRefuted drops the word of an edge that has had no visitor since the program failed, if the program has only
// answered well at the other edges since then.
func (t *tracker) dropRefuted(ctx context.Context, s *fsm.Snapshot, seen map[rpc.RouteKey][]sighting, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, time.Second) // for all routes, so that an edge that hangs delays little
	defer cancel()
	for key, all := range seen {
		isFresh := func(x sighting) bool { return x.Age < reportLifetime || isOfEdge(x.Cause) }
		if slices.ContainsFunc(all, isFresh) {
			continue
		}
		last := slices.MaxFunc(all, func(a, b sighting) int { return a.failedAt.Compare(b.failedAt) }).failedAt
		if t.refuted[key].Before(last) && t.onlyServedSince(ctx, s, key.Service, now.Sub(last)) {
			t.refuted[key] = now
		}
	}
	maps.DeleteFunc(t.refuted, func(key rpc.RouteKey, _ time.Time) bool { return seen[key] == nil })
	for key, at := range t.refuted {
		seen[key] = slices.DeleteFunc(seen[key], func(x sighting) bool { return x.failedAt.Before(at) })
	}
}

// onlyServedSince reports whether the edges have served a page that had failed, within the given time, and nothing has
// failed lately.
func (t *tracker) onlyServedSince(ctx context.Context, s *fsm.Snapshot, service string, ago time.Duration) bool {
	samples, _ := t.samples(ctx, s, service)
	failed := map[uint32]bool{} // Empty if the requests had reached no instance.
	for _, x := range samples {
		if x.Failed && x.Age < reportLifetime/2 {
			return false
		}
		if x.Failed {
			failed[x.Page] = true
		}
	}
	return slices.ContainsFunc(samples, func(x model.RequestSample) bool {
		return !x.Failed && x.Age < ago && (failed[x.Page] || len(failed) == 0)
	})
}

// isOfEdge reports whether a failure says nothing about the other edges. One of the instances looks the same from all.
func isOfEdge(cause api.RequestOutcome) bool {
	return cause == api.OutcomeUnreachable || cause == api.OutcomeEdgeRefused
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

// hasInstanceAgain reports whether the route's task, or one that it depends on, has got a healthy instance since the
// last failure. A failure that is already announced takes longer to end, because the instance may keep crashing.
func hasInstanceAgain(s *fsm.Snapshot, job, task, route string, x sighting) bool {
	announced := slices.ContainsFunc(s.RouteFailures(job), func(f api.RouteFailure) bool { return f.Route == route })
	if (announced || x.Cause != api.OutcomeNoInstance) && x.Age < reportLifetime {
		return false
	}
	tasks := []string{task}
	if x.Cause != api.OutcomeNoInstance {
		tasks = s.Job(job).WithDependencies(task)
	}
	for row := range s.JobRows(job) {
		state, listed := row.EndpointState()
		healthy := listed && state == model.EndpointHealthy
		if !slices.Contains(tasks, row.Task) || !healthy {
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
	affectsAllEdges := !isOfEdge(worst.Cause) || len(all) >= edges
	return api.RouteFailure{Route: route, Cause: worst.Cause, Percent: worst.Percent, Edge: worst.edge,
		Down: all[len(all)-1].Percent == 100 && affectsAllEdges}
}
