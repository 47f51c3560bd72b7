package jobs

import (
	"context"
	"slices"

	"cube/agent/server/core/view"
	"cube/agent/server/images"
	"cube/agent/server/storage/volumes"
	"cube/agent/server/workloads/scheduling"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/scheduler"
	"cube/scheduler/whatif"
)

// PlanJobs implements api.DryRuns.
func (s *Service) PlanJobs(ctx context.Context, sub api.Submission) (*api.Forecast, error) {
	if sub.OnlySeeds {
		return s.planSeeds(ctx, sub)
	}
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return nil, err
	}
	if sub.BeforeBuild {
		return s.planBeforeBuild(ctx, sub)
	}
	a := &admission{sub: &sub, purpose: images.ForPlan}
	if err := s.admitSubmission(ctx, a); err != nil {
		return nil, err
	}
	jobs := a.jobs
	f, err := scheduling.OnLeader(ctx, s.scheduling,
		func(snapshot *fsm.Snapshot, o scheduler.Options) (*api.Forecast, error) {
			f := whatif.Plan(snapshot, jobs, o)
			if f.Deadlock != nil {
				return nil, wording.DeadlockError(f.Deadlock)
			}
			forecastReleases(f, snapshot, jobs)
			wording.PlainForecast(f)
			warnAboutMaximums(f, snapshot, jobs, o)
			for i, j := range jobs {
				f.Jobs[i].NewVolumes = volumes.ToCreate(snapshot, j)
			}
			f.Warnings = a.warnings
			f.Orphans = a.orphans
			f.PreviewChanges = a.previewChanges
			return f, nil
		})
	if err == nil { // Waiting for nodes must not count toward OnLeader's concurrency limit.
		s.volumes.WarnAboutLosses(ctx, f, &fsm.RegisterJobs{Jobs: jobs, Set: setOf(ctx, sub)})
	}
	return f, err
}

// maxForecastInstances keeps the forecast from slowing down the submission of large jobs. A plan has no such limit.
const maxForecastInstances = 1000

// forecastDowntime returns what visitors will notice of admitted jobs, or the error for a submission that could only
// wait for itself.
func (s *Service) forecastDowntime(ctx context.Context, admitted []*api.Job) (string, error) {
	services := servicesToForecast(s.replica.Snapshot(), admitted)
	if len(services) == 0 {
		return "", nil
	}
	forecast := func(snapshot *fsm.Snapshot, o scheduler.Options) (string, error) {
		stored, err := snapshot.CheckSubmission(services)
		if err != nil {
			return "", nil // The write is refused with this error.
		}
		return downtimeOf(whatif.Plan(snapshot, stored, o))
	}
	return scheduling.OnServer(ctx, s.scheduling, nil, forecast)
}

// forecastRevert is like forecastDowntime, for the versions that a revert brings back.
func (s *Service) forecastRevert(ctx context.Context, targets []*api.Job) (string, error) {
	services := servicesToForecast(s.replica.Snapshot(), targets)
	if len(services) == 0 {
		return "", nil
	}
	forecast := func(snapshot *fsm.Snapshot, o scheduler.Options) (string, error) {
		return downtimeOf(whatif.Plan(snapshot, services, o))
	}
	return scheduling.OnServer(ctx, s.scheduling, nil, forecast)
}

func downtimeOf(f *api.Forecast) (string, error) {
	if f.Deadlock != nil {
		return "", wording.DeadlockError(f.Deadlock)
	}
	return wording.Downtime(f.RawDowntime), nil
}

// servicesToForecast returns the jobs that keep running, or nil if a forecast has nothing to find or takes too long.
func servicesToForecast(snapshot *fsm.Snapshot, jobs []*api.Job) []*api.Job {
	services := slices.DeleteFunc(slices.Clone(jobs), func(j *api.Job) bool { return j.Type.Completes() })
	interacts := func(j *api.Job) bool { return tasksInteract(snapshot.Job(j.Name), j) }
	if !slices.ContainsFunc(services, interacts) || mostInstances(services) > maxForecastInstances {
		return nil
	}
	return services
}

// tasksInteract reports whether a running job has tasks that somebody can call or wait for. current may be nil.
func tasksInteract(current, next *api.Job) bool {
	if current == nil || current.Stopped {
		return false
	}
	return current.Together || slices.ContainsFunc(slices.Concat(current.Tasks, next.Tasks), func(t *api.Task) bool {
		return len(t.Ports)+len(t.Volumes)+len(t.DependsOn) > 0 || t.Release != nil
	})
}

func (s *Service) planBeforeBuild(ctx context.Context, sub api.Submission) (*api.Forecast, error) {
	a := &admission{sub: &sub, purpose: images.BeforeBuild}
	if err := s.admitSubmission(ctx, a); err != nil {
		return nil, err
	}
	f := &api.Forecast{Jobs: make([]api.JobForecast, len(a.jobs)), Warnings: a.pins.Warnings}
	s.volumes.WarnAboutLosses(ctx, f, &fsm.RegisterJobs{Jobs: a.jobs, Set: setOf(ctx, sub)})
	for i, j := range a.jobs {
		f.Jobs[i].Name = j.Name
		f.Jobs[i].Diff = &api.Diff{}
		f.Jobs[i].Losses = slices.DeleteFunc(f.Jobs[i].Losses, func(l api.Loss) bool { return mayDependOnBuild(j, l) })
	}
	return f, nil
}

// mayDependOnBuild reports whether an image, an artifact or a seed may still avert a loss.
func mayDependOnBuild(j *api.Job, l api.Loss) bool {
	switch l.Kind {
	case api.LossUnmounted, api.LossRemounted, api.LossRetyped, api.LossRenamed:
		return j.AutoVolumes // The new image's VOLUMEs become volumes too.
	case api.LossScaledDown, api.LossSplit, api.LossBackups, api.LossContinuous, api.LossTakenOver:
		return false
	}
	return true
}

func (s *Service) planSeeds(ctx context.Context, sub api.Submission) (*api.Forecast, error) {
	a := &admission{sub: &sub, purpose: images.ForSimulate, onlySeeds: true}
	if err := s.admitSubmission(ctx, a); err != nil {
		return nil, err
	}
	// OnLeader only confirms the leadership here. A stale state could show a volume that has data as a new one.
	f, err := scheduling.OnLeader(ctx, s.scheduling, func(*fsm.Snapshot, scheduler.Options) (*api.Forecast, error) {
		return &api.Forecast{Jobs: []api.JobForecast{}}, nil
	})
	if err == nil {
		f.Seeds, err = s.volumes.DescribeSeeds(ctx, s.images, a.jobs)
	}
	return f, err
}

// Simulate implements api.DryRuns. Any server can serve a stale query from its local state, but only the leader takes
// node load into account.
func (s *Service) Simulate(ctx context.Context, r api.SimulationRequest,
	q api.Query) (out *api.Simulation, meta api.ReadMeta, err error) {
	if err := r.Check(); err != nil {
		return nil, meta, err
	}
	steps := make([]whatif.Step, len(r.Changes))
	for i := range r.Changes {
		if run := r.Changes[i].Run; run != nil {
			a := &admission{sub: run, purpose: images.ForSimulate, whatIf: true}
			if err := s.admitSubmission(ctx, a); err != nil {
				return nil, meta, err
			}
			steps[i].Run = a.jobs
		}
	}
	var failed []*api.Node
	compute := func(snapshot *fsm.Snapshot, o scheduler.Options) (*api.Simulation, error) {
		for i := range r.Changes {
			if err := s.resolveStep(snapshot, &r.Changes[i], &steps[i]); err != nil {
				return nil, err
			}
		}
		failover := s.assumeFailovers(snapshot, steps)
		found, err := whatif.Simulate(snapshot, steps, o)
		if err != nil {
			return nil, err
		}
		found.Failover = slices.DeleteFunc(failover, func(f api.FailoverForecast) bool {
			lacksRoom := func(j api.JobOutcome) bool {
				isMissing := func(t api.TaskOutcome) bool { return t.Missing > 0 }
				return j.Name == f.Job && slices.ContainsFunc(j.Tasks, isMissing)
			}
			return f.Lacks == "" && slices.ContainsFunc(found.Jobs, lacksRoom)
		})
		failed = failedNodes(snapshot, steps)
		found.Data = s.lostData(api.PermissionsFrom(ctx), snapshot, failed)
		return found, nil
	}
	if q.Stale {
		out, err = scheduling.OnServer(ctx, s.scheduling, nil, compute)
	} else {
		out, err = scheduling.OnLeader(ctx, s.scheduling, compute)
	}
	if err != nil {
		return nil, meta, err
	}
	if len(failed) > 0 { // Waiting for the other servers must not count toward OnLeader's concurrency limit.
		out.Servers = s.serverLoss(ctx, failed)
	}
	wording.PlainSimulation(out)
	return out, api.ReadMeta{Index: max(1, out.Index), Stale: q.Stale}, nil
}

// assumeFailovers sets Step.FailsOver, and returns the forecasts that it follows from.
func (s *Service) assumeFailovers(snapshot *fsm.Snapshot, steps []whatif.Step) (all []api.FailoverForecast) {
	for i := range steps {
		step := &steps[i]
		step.FailsOver = nil
		n := snapshot.Node(step.Down)
		if n == nil {
			continue
		}
		var jobs []*api.Job
		for _, v := range n.Volumes {
			if j := snapshot.FailoverJob(n.ID, v.Name); j != nil && !slices.Contains(jobs, j) {
				jobs = append(jobs, j)
			}
		}
		for _, j := range jobs {
			f := s.failover.Forecast(snapshot, n.ID, j, s.replica.Time())
			if f == nil {
				continue
			}
			for k, standby := range f.Standbys {
				if standby.Protects() && !standby.Survives(failedNodes(snapshot, steps)) {
					f.Standbys[k] = api.StandbyStatus{Volume: standby.Volume, Trouble: "its node is down too"}
					f.After = j.Failover.Wait()
				}
			}
			all = append(all, *f)
			if f.Lacks == "" {
				step.FailsOver = append(step.FailsOver, j.Name)
			}
		}
	}
	return all
}

func failedNodes(snapshot *fsm.Snapshot, steps []whatif.Step) (failed []*api.Node) {
	for _, step := range steps {
		isListed := slices.ContainsFunc(failed, func(n *api.Node) bool { return n.ID == step.Down })
		if n := snapshot.Node(step.Down); n != nil && !isListed {
			failed = append(failed, n)
		}
	}
	return failed
}

// lostData describes the volumes of the nodes that fail.
func (s *Service) lostData(p *api.Permissions, snapshot *fsm.Snapshot, failed []*api.Node) (out []api.VolumeData) {
	for _, n := range failed {
		for _, d := range snapshot.DataOnNode(n) {
			if s.volumes.StandbyStatus(snapshot, snapshot.VolumeAt(n.ID, d.Volume)).Survives(failed) {
				continue
			}
			d.Backups = view.FilterVolumeBackups(p, d.Backups)
			d.Rehearsals = view.FilterRehearsals(p, d.Rehearsals)
			d.Summary = wording.DataLoss(&d, s.replica.Time())
			out = append(out, d)
		}
	}
	return out
}

// resolveStep replaces node names with IDs, and submitted jobs with their stored form.
func (s *Service) resolveStep(snapshot *fsm.Snapshot, from *api.Assumption, to *whatif.Step) error {
	if from.Scale != nil {
		scale := *from.Scale
		scale.Job = api.CanonicalName(scale.Job)
		to.Scale = &scale
	}
	nodes := []struct {
		name string
		id   *string
	}{{from.NodeDown, &to.Down}, {from.Drain, &to.Drain}}
	for _, node := range nodes {
		if node.name == "" {
			continue
		}
		n, err := s.dispatcher.FindNode(snapshot, node.name)
		if err != nil {
			return err
		}
		*node.id = n.ID
	}
	for i, j := range to.Run {
		pinned, err := snapshot.PinSecrets(j)
		if err != nil {
			return err
		}
		to.Run[i] = pinned
	}
	return nil
}

// warnAboutMaximums adds a warning to the forecast for each task that would not fit if all autoscaled tasks in the
// submission were at their maximum.
func warnAboutMaximums(f *api.Forecast, snapshot *fsm.Snapshot, jobs []*api.Job, o scheduler.Options) {
	largest := make([]*api.Job, len(jobs))
	autoscaled := false
	for i, j := range jobs {
		largest[i] = new(*j)
		largest[i].Tasks = slices.Clone(j.Tasks)
		for k, t := range j.Tasks {
			if t.Scale != nil {
				fixed := *t
				_, fixed.Count = t.Scale.Bounds()
				fixed.Scale = nil
				largest[i].Tasks[k] = &fixed
				autoscaled = true
			}
		}
	}
	if !autoscaled || !f.Changes() {
		return
	}
	for i, job := range whatif.Plan(snapshot, largest, o).Jobs {
		for _, atMax := range job.Tasks {
			k := slices.IndexFunc(f.Jobs[i].Tasks, func(t api.TaskForecast) bool { return t.Task == atMax.Task })
			if k < 0 || f.Jobs[i].Tasks[k].Wanted >= atMax.Wanted {
				continue
			}
			if warning := wording.MaximumWarning(&atMax); warning != "" {
				f.Jobs[i].Tasks[k].Obstacles = append(f.Jobs[i].Tasks[k].Obstacles, warning)
			}
		}
	}
}
