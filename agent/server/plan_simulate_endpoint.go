package server

import (
	"context"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/scheduler"
	"cube/scheduler/whatif"
)

// onLeader calls the given function with the same inputs that the scheduler uses: the leader's state and the current
// node loads. The result has the same consistency as a linearizable read.
func onLeader[T any](ctx context.Context, s *Server,
	compute func(*fsm.Snapshot, scheduler.Options) (T, error)) (v T, err error) {
	t, err := s.currentLeadership()
	if err != nil {
		return v, err
	}
	if v, err = onServer(ctx, s, t.directory.Loads(time.Now()), compute); err != nil {
		return v, err
	}
	return v, s.verifyLeadership(ctx, t)
}

// onServer calls the given function with this server's local state. Simulations are CPU-intensive, so they count toward
// the same concurrency limit as parsing.
func onServer[T any](ctx context.Context, s *Server, loads map[string]api.NodeLoad,
	compute func(*fsm.Snapshot, scheduler.Options) (T, error)) (v T, err error) {
	release, err := s.parseLimiter.acquire(ctx)
	if err != nil {
		return v, err
	}
	defer release()
	return compute(s.machine.Snapshot(), options(s.cfg.Policy, loads, s.proposer.clock.now()))
}

// PlanJobs implements api.DryRuns.
func (s *Server) PlanJobs(ctx context.Context, sub api.Submission) (*api.Forecast, error) {
	jobs, err := s.parseAuthorized(ctx, sub, forPlan)
	if err != nil {
		return nil, err
	}
	f, err := onLeader(ctx, s, func(snapshot *fsm.Snapshot, o scheduler.Options) (*api.Forecast, error) {
		if err := checkNodeAccess(snapshot, jobs...); err != nil {
			return nil, err
		}
		if err := snapshot.CheckRoutes(jobs...); err != nil {
			return nil, explainRouteError(ctx, err, jobs...)
		}
		if err := s.asStored(snapshot, jobs); err != nil {
			return nil, err
		}
		f := whatif.Plan(snapshot, jobs, o)
		forecastReleases(f, snapshot, jobs)
		wording.PlainForecast(f)
		warnAboutMaximums(f, snapshot, jobs, o)
		for i, j := range jobs {
			f.Jobs[i].NewVolumes = newVolumes(snapshot, j)
			f.Jobs[i].ScaleWarning = wording.ScaleWarning(snapshot.Job(j.Name), j)
		}
		return f, nil
	})
	if err == nil { // Waiting for nodes must not count toward onLeader's concurrency limit.
		s.warnAboutDiscard(ctx, s.machine.Snapshot(), f, jobs)
	}
	return f, err
}

// Simulate implements api.DryRuns. Any server can serve a stale query from its local state, but only the leader takes
// node load into account.
func (s *Server) Simulate(ctx context.Context, r api.SimulationRequest,
	q api.Query) (out *api.Simulation, meta api.ReadMeta, err error) {
	if err := r.Check(); err != nil {
		return nil, meta, err
	}
	steps := make([]whatif.Step, len(r.Changes))
	for i := range r.Changes {
		if run := r.Changes[i].Run; run != nil {
			if steps[i].Run, err = s.parseAuthorized(ctx, *run, forSimulate); err != nil {
				return nil, meta, err
			}
		}
	}
	compute := func(snapshot *fsm.Snapshot, o scheduler.Options) (*api.Simulation, error) {
		for i := range r.Changes {
			if err := s.resolveStep(snapshot, &r.Changes[i], &steps[i]); err != nil {
				return nil, err
			}
		}
		found, err := whatif.Simulate(snapshot, steps, o)
		if err != nil {
			return nil, err
		}
		wording.PlainSimulation(found)
		return found, nil
	}
	if q.Stale {
		out, err = onServer(ctx, s, nil, compute)
	} else {
		out, err = onLeader(ctx, s, compute)
	}
	if err != nil {
		return nil, meta, err
	}
	return out, api.ReadMeta{Index: max(1, out.Index), Stale: q.Stale}, nil
}

// resolveStep replaces node names with IDs, and submitted jobs with their stored form.
func (s *Server) resolveStep(snapshot *fsm.Snapshot, from *api.Assumption, to *whatif.Step) error {
	if from.Scale != nil {
		scale := *from.Scale
		scale.Job = api.CanonicalName(scale.Job)
		to.Scale = &scale
	}
	for _, node := range []struct {
		name string
		id   *string
	}{{from.NodeDown, &to.Down}, {from.Drain, &to.Drain}} {
		if node.name == "" {
			continue
		}
		n, err := s.findNode(snapshot, node.name)
		if err != nil {
			return err
		}
		*node.id = n.ID
	}
	return s.asStored(snapshot, to.Run)
}
