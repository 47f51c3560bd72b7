package jobs

import (
	"context"
	"errors"
	"slices"
	"strings"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/agent/server/images"
	"cube/agent/server/network/ingress"
	"cube/agent/server/security/access"
	"cube/agent/server/storage/volumes"
	"cube/agent/server/workloads/deployments"
	"cube/agent/server/workloads/periodic"
	"cube/agent/server/workloads/readiness"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
)

// RegisterJobs implements api.Jobs.
func (s *Service) RegisterJobs(ctx context.Context, sub api.Submission, w api.WriteMeta) (*api.Registered, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	for { // A pull can take minutes, so everything is checked again after it.
		r, err := s.scheduling.AddWork(ctx, w, func() (*api.Registered, error) { return s.register(ctx, sub, w) })
		pull, pending := errors.AsType[*images.PendingPull](err)
		if !pending {
			return r, err
		}
		if err := pull.Wait(ctx); err != nil {
			return nil, err
		}
	}
}

func (s *Service) register(ctx context.Context, sub api.Submission, w api.WriteMeta) (*api.Registered, error) {
	a := &admission{sub: &sub, purpose: images.ForSubmit}
	if err := s.admitSubmission(ctx, a); err != nil {
		return nil, err
	}
	downtime, err := s.forecastDowntime(ctx, a.jobs)
	if err != nil {
		return nil, err
	}
	w = auditlog.About(w, auditlog.DescribeJobs(a.jobs),
		auditlog.Fields("digests-from", strings.Join(a.pins.Nodes, ","), "promoted-from", sub.From,
			"accept-host-access", strings.Join(sub.AcceptHostAccess, ",")))
	for _, j := range a.jobs {
		j.SubmittedBy = w.Who
	}
	volumes := volumes.ToCreate(s.replica.Snapshot(), a.jobs...)
	command := &fsm.RegisterJobs{Jobs: withoutSharedSource(a.jobs), Set: setOf(ctx, sub), CheckIndex: sub.CheckIndex}
	out, err := s.replica.WriteJobs(command, w)
	if err != nil {
		return nil, explainRouteError(ctx, err, a.jobs...)
	}
	out.NewVolumes = volumes
	out.Downtime = downtime
	out.Warnings = a.warnings
	out.Orphans = a.orphans
	out.PreviewChanges = a.previewChanges
	return out, nil
}

// StopJob implements api.Jobs.
func (s *Service) StopJob(_ context.Context, name string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	return s.writeForEvaluation(&fsm.StopJob{Name: name, NoShutdownDelay: r.NoShutdownDelay}, w)
}

// ScaleJob implements api.History.
func (s *Service) ScaleJob(ctx context.Context, name string, r api.ScaleRequest,
	w api.WriteMeta) (*api.Registered, error) {
	if err := s.autoscale.CheckAutoscaledCount(name, r); err != nil {
		return nil, err
	}
	write := func() (*api.Registered, error) {
		scale := &fsm.ScaleJob{Name: name, Task: r.Task, Count: r.Count, CheckIndex: r.CheckIndex}
		return s.replica.WriteJobs(scale, w)
	}
	j := s.replica.Snapshot().Job(name)
	grows := func(t *api.Task) bool {
		selected := r.Task == "" || r.Task == t.Name
		return selected && r.Count > min(t.Count, j.CountOf(t))
	}
	if j != nil && slices.ContainsFunc(j.Tasks, grows) {
		if err := access.CheckJobTokens(api.PermissionsFrom(ctx), s.replica.Snapshot(), name); err != nil {
			return nil, err
		}
		return s.scheduling.AddWork(ctx, w, write)
	}
	return write()
}

// RestartJob implements api.History.
func (s *Service) RestartJob(ctx context.Context, name string, r api.RestartRequest,
	w api.WriteMeta) (*api.Registered, error) {
	if j := s.replica.Snapshot().Job(name); j != nil && j.Launches() {
		return nil, api.Errorf(api.CodeInvalid,
			"job %.80q has no instances of its own: restart one of its child jobs instead", name)
	}
	if err := access.CheckJobTokens(api.PermissionsFrom(ctx), s.replica.Snapshot(), name); err != nil {
		return nil, err
	}
	if j := s.replica.Snapshot().Job(name); j != nil {
		if err := s.images.CheckVolumes(ctx, j, r.Task); err != nil {
			return nil, err
		}
	}
	return s.replica.WriteJobs(&fsm.RestartJob{Name: name, RestartRequest: r}, w)
}

// ListJobs implements api.Jobs.
func (s *Service) ListJobs(ctx context.Context, q api.Query) ([]*api.JobSummary, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.JobSummary]{
		Keys: replica.StaticKeys(view.AnyJobKeys()...),
		Get: func(snapshot *fsm.Snapshot) ([]*api.JobSummary, error) {
			listed, err := s.ownProblems(ctx, snapshot)
			if err != nil {
				return nil, err
			}
			out := []*api.JobSummary{}
			unconfirmed := s.allUnconfirmed(snapshot)
			refusals := s.refusals.Explainer(ctx, snapshot)
			for j := range snapshot.Jobs() {
				if strings.HasPrefix(j.Name, q.Prefix) && p.Sees(j.Name) {
					summary := snapshot.Summary(j.Name)
					summary.Unconfirmed = unconfirmed[j.Name]
					summary.Refusal = refusals.Worst(j.Name)
					summary.WorkProblem = workProblem(listed[j.Name])
					summary.FailedUpdate = failedUpdate(p, snapshot, j, summary.Status)
					out = append(out, &summary)
				}
			}
			return out, nil
		},
	})
}

// Job implements api.Jobs.
func (s *Service) Job(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
	own := view.JobKeys(name, fsm.TableJobs, fsm.TableJobAllocations, fsm.TableJobEvaluations, fsm.TableDeployments)
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.JobStatus]{
		Keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			keys, err := own(snapshot)
			if j := snapshot.Job(name); j != nil && len(j.RouteClaims()) > 0 { // for its maintenance
				keys = append(slices.Clip(keys), fsm.WatchKey{Table: fsm.TableRoutes})
			}
			return append(keys, releaseKeys(snapshot, name)...), err
		},
		Get: func(snapshot *fsm.Snapshot) (*api.JobStatus, error) {
			job := snapshot.Job(name)
			if job == nil {
				return nil, view.JobNotFound(snapshot, name)
			}
			status := &api.JobStatus{Job: view.Job(job),
				Deployment: deployments.View(snapshot, snapshot.Deployment(name)), Summary: snapshot.Summary(name),
				Allocations: view.AllocationsOfJob(snapshot, name)}
			if all := snapshot.JobEvaluations(name); len(all) > 0 {
				last := *view.NewestEvaluation(all)
				last.Message = wording.PlainReason(last.Message)
				last.Explanations = wording.PlainExplanations(last.Explanations)
				status.Evaluation = &last
			}
			if !job.Stopped && !job.Type.Completes() {
				status.Services = ingress.ServiceViews(snapshot, job)
			}
			if !job.Stopped && len(job.RouteClaims()) > 0 {
				status.Routes = s.ingress.RouteViews(snapshot, job, s.ingress.EdgeViews(snapshot))
			}
			status.Summary.Unconfirmed = s.unconfirmed(snapshot, name)
			listed, err := s.ownProblems(ctx, snapshot)
			if err != nil {
				return nil, err
			}
			status.Summary.WorkProblem = workProblem(listed[name])
			status.Summary.FailedUpdate = failedUpdate(api.PermissionsFrom(ctx), snapshot, job, status.Summary.Status)
			_, status.RolledBack, _, _ = reason.RolledBack.Parse(job.Origin)
			status.Releases = releaseStatus(snapshot, job)
			status.Standbys = s.volumes.StandbysOf(snapshot, job)
			status.Autoscaling = s.autoscale.AutoscaleStatus(job)
			status.LostSecrets = s.secrets.LostSecrets(snapshot, job)
			status.Refusals = s.refusals.Explainer(ctx, snapshot).All(job)
			for _, p := range listed[name] {
				if p.Object == api.ProblemVolume && len(status.DataProblems) < api.MaxProblems {
					status.DataProblems = append(status.DataProblems, p)
				}
			}
			status.Launches = periodic.Status(snapshot, job, s.replica.Time())
			status.Readiness = readiness.Judge(status, s.readinessFacts(snapshot, job))
			return status, nil
		},
	})
}

func (s *Service) readinessFacts(snapshot *fsm.Snapshot, job *api.Job) readiness.Facts {
	f := readiness.Facts{Now: s.replica.Time(), NoNodes: true, Reverts: snapshot.RevertsOnFailure(job.Name),
		Release: snapshot.ReleaseWait(job), Completed: snapshot.Completed, Parent: snapshot.Job(job.Parent)}
	for range snapshot.Nodes() {
		f.NoNodes = false
		break
	}
	return f
}

// JobAllocations implements api.Jobs.
func (s *Service) JobAllocations(ctx context.Context, name string,
	q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.Allocation]{
		Keys: view.JobKeys(name, fsm.TableJobAllocations),
		Get: func(snapshot *fsm.Snapshot) ([]*api.Allocation, error) {
			return view.AllocationsOfJob(snapshot, name), nil
		},
	})
}
