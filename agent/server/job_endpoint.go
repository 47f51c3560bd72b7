package server

import (
	"context"
	"strings"
	"time"

	"cube/agent/server/loops"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	order "cube/fsm/launch"
)

// RegisterJobs implements api.Jobs.
func (s *Server) RegisterJobs(ctx context.Context, sub api.Submission, w api.WriteMeta) (*api.Registered, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	jobs, err := s.parseAuthorized(ctx, sub, forSubmit)
	if err != nil {
		return nil, err
	}
	if err := checkNodeAccess(s.machine.Snapshot(), jobs...); err != nil {
		return nil, err
	}
	check := s.newHostCheck(ctx)
	for _, j := range jobs {
		j.SubmittedBy = w.Who
		j.NoRevertTo = check.forbiddenVersions(j.Name)
	}
	if err := s.sealJobs(jobs); err != nil {
		return nil, err
	}
	before := s.machine.Snapshot()
	if err := s.refuseDiscard(ctx, before, w, pinned(before, jobs)...); err != nil {
		return nil, err
	}
	volumes := newVolumes(before, jobs...)
	out, err := s.writeJobs(&fsm.RegisterJobs{Jobs: jobs, CheckIndex: sub.CheckIndex}, w)
	if err == nil {
		out.NewVolumes = volumes
		out.OutdatedSecrets = outdatedSecrets(s.machine.Snapshot(), out.Jobs)
	}
	return out, explainRouteError(ctx, err, jobs...)
}

// StopJob implements api.Jobs.
func (s *Server) StopJob(ctx context.Context, name string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	snapshot := s.machine.Snapshot()
	all := func(*api.AllocationRow) bool { return true }
	if err := s.refuseStop(ctx, snapshot, w, snapshot.JobRows(name), all); err != nil {
		return nil, err
	}
	return s.writeForEvaluation(&fsm.StopJob{Name: name, NoShutdownDelay: r.NoShutdownDelay}, w)
}

// ScaleJob implements api.History.
func (s *Server) ScaleJob(ctx context.Context, name string, r api.ScaleRequest,
	w api.WriteMeta) (*api.Registered, error) {
	if err := s.checkAutoscaledCount(name, r); err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	surplus := func(row *api.AllocationRow) bool {
		return int(row.Slot) >= r.Count && (row.Task == r.Task || r.Task == "" && len(snapshot.Job(name).Tasks) == 1)
	}
	if err := s.refuseStop(ctx, snapshot, w, snapshot.JobRows(name), surplus); err != nil {
		return nil, err
	}
	return s.writeJobs(&fsm.ScaleJob{Name: name, Task: r.Task, Count: r.Count, CheckIndex: r.CheckIndex}, w)
}

// RestartJob implements api.History.
func (s *Server) RestartJob(ctx context.Context, name string, r api.RestartRequest,
	w api.WriteMeta) (*api.Registered, error) {
	if j := s.machine.Snapshot().Job(name); j != nil && j.Launches() {
		return nil, api.Errorf(api.CodeInvalid,
			"job %.80q has no instances of its own: restart one of its child jobs instead", name)
	}
	keep, err := s.keptByRestart(ctx, name, r, w)
	if err != nil {
		return nil, err
	}
	return s.writeJobs(&fsm.RestartJob{Name: name, RestartRequest: r, KeepData: keep}, w)
}

// DispatchJob implements api.Dispatches. Malformed requests are rejected before anything is written to the log.
func (s *Server) DispatchJob(ctx context.Context, name string, r api.DispatchRequest,
	w api.WriteMeta) (*api.Registered, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	// The payload and metadata can control what the job executes.
	if err := s.newHostCheck(ctx).currentVersion(name); err != nil {
		return nil, err
	}
	return s.writeJobs(&fsm.LaunchJob{Request: order.Request{Name: name, Dispatch: &r}}, w)
}

// ListJobs implements api.Jobs.
func (s *Server) ListJobs(ctx context.Context, q api.Query) ([]*api.JobSummary, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return read(ctx, s, q, lookup[[]*api.JobSummary]{
		keys: staticKeys(anyJobKeys()...),
		get: func(snapshot *fsm.Snapshot) ([]*api.JobSummary, error) {
			out := []*api.JobSummary{}
			for j := range snapshot.Jobs() {
				if strings.HasPrefix(j.Name, q.Prefix) && p.Sees(j.Name) {
					summary := snapshot.Summary(j.Name)
					out = append(out, &summary)
				}
			}
			return out, nil
		},
	})
}

// jobKeys returns a lookup.keys function for queries about the named job. The function fails if the job does not exist.
func jobKeys(name string, tables ...fsm.Table) func(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	return func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
		if snapshot.Job(name) == nil {
			return nil, jobNotFound(name)
		}
		keys := make([]fsm.WatchKey, len(tables))
		for i, t := range tables {
			keys[i] = fsm.WatchKey{Table: t, Key: name}
		}
		return keys, nil
	}
}

// Job implements api.Jobs.
func (s *Server) Job(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
	own := jobKeys(name, fsm.TableJobs, fsm.TableJobAllocations, fsm.TableJobEvaluations, fsm.TableDeployments)
	return read(ctx, s, q, lookup[*api.JobStatus]{
		keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			keys, err := own(snapshot)
			return append(keys, releaseKeys(snapshot, name)...), err
		},
		get: func(snapshot *fsm.Snapshot) (*api.JobStatus, error) {
			job := snapshot.Job(name)
			if job == nil {
				return nil, jobNotFound(name)
			}
			status := &api.JobStatus{Job: jobView(job),
				Deployment: viewDeployment(snapshot, snapshot.Deployment(name)), Summary: snapshot.Summary(name),
				Allocations: allocationsOfJob(snapshot, name)}
			if all := snapshot.JobEvaluations(name); len(all) > 0 {
				last := *newest(all)
				last.Message = wording.Reason(last.Message)
				last.Explanations = wording.PlainExplanations(last.Explanations)
				status.Evaluation = &last
			}
			if !job.Stopped && !job.Type.Completes() {
				status.Services = serviceViews(snapshot, job)
			}
			if !job.Stopped && len(job.RouteClaims()) > 0 {
				status.Routes = s.routeViews(snapshot, job, s.edgeViews(snapshot))
			}
			status.Releases = releaseStatus(snapshot, job)
			status.Autoscaling = s.autoscaleStatus(job)
			status.LostSecrets = s.lostSecrets(snapshot, job)
			status.Launches = loops.LaunchStatus(snapshot, job, time.Now())
			return status, nil
		},
	})
}

// JobAllocations implements api.Jobs.
func (s *Server) JobAllocations(ctx context.Context, name string,
	q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]*api.Allocation]{
		keys: jobKeys(name, fsm.TableJobAllocations),
		get: func(snapshot *fsm.Snapshot) ([]*api.Allocation, error) {
			return allocationsOfJob(snapshot, name), nil
		},
	})
}

func jobNotFound(name string) error {
	return api.Errorf(api.CodeNotFound, "job %.80q not found", name)
}
