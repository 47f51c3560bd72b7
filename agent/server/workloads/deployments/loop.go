package deployments

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/deployment"
	"cube/internal/model"
	"cube/scheduler/rollout"
)

const (
	// The loop sleeps between passes so that a burst of status reports is handled in one go. The delay is
	// pausePerDeployment for each active deployment, clamped to these bounds.
	minDeploymentPause = 50 * time.Millisecond
	pausePerDeployment = time.Millisecond
	maxDeploymentPause = time.Second
	// recountInterval limits how often a job's instances are recounted when the only change is that more of them have
	// become healthy. It is long enough to keep the cost low for a job with 100,000 instances, yet well below the
	// default progress_deadline.
	recountInterval = 15 * time.Second
	// maxTransitionsPerEntry is the maximum number of deployment status changes in one log entry.
	maxTransitionsPerEntry = 256
	// maxQuoted is the maximum number of bytes of an instance's status message to include in a deployment's failure
	// reason.
	maxQuoted = 240
)

// Loop watches active deployments and promotes, completes or fails them based on their health and deadlines.
type Loop struct {
	loop.State
	ReadSamples SampleReader // only Run needs it

	watches    trafficWatches
	lastChecks map[api.ID]deploymentCheck // keyed by deployment ID
}

// deploymentCheck records when a deployment was last evaluated and with which inputs.
type deploymentCheck struct {
	row uint64 // modify index of the deployment
	job uint64 // modify index of the job
	// worsened is the index of the latest change that could cause the deployment to fail; see
	// fsm.Snapshot.CurrentHealth.
	worsened uint64
	healthy  int
	at       time.Time
	next     time.Time
	// awaitsDependent disables caching, because the counters above don't reflect disconnected instances.
	awaitsDependent bool
	outage          bool // see unplacedByOutage
}

// Run runs the loop until ctx is canceled or a Raft write fails.
func (d *Loop) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer d.watches.running.Wait()
	defer cancel()
	d.watches.ctx = ctx
	return loop.Run(ctx, d.Now, d.pass)
}

func (d *Loop) pass(now time.Time) (loop.Wakeup, error) {
	deployments := d.Watch(fsm.TableDeployments)
	allocations := d.Watch(fsm.TableAllocations)
	jobs := d.Watch(fsm.TableJobs)
	evaluations := d.Watch(fsm.TableEvaluations)
	active, at, err := d.Evaluate(now)
	wake := loop.Wakeup{Changes: [4]<-chan struct{}{deployments}, At: at}
	if active > 0 {
		wake.Changes = [4]<-chan struct{}{deployments, allocations, jobs, evaluations}
	}
	wake.Pause = min(maxDeploymentPause, max(minDeploymentPause, time.Duration(active)*pausePerDeployment))
	return wake, err
}

// Evaluate checks every deployment whose inputs have changed. It returns the number of active deployments and the next
// deadline.
func (d *Loop) Evaluate(now time.Time) (active int, deadline time.Time, err error) {
	s := d.Machine.Snapshot()
	table := s.Deployments()
	d.watches.update(d, s)
	var moves []deployment.Step
	checks := make(map[api.ID]deploymentCheck, table.NumActive())
	table.Active(func(row *model.Deployment) bool {
		check := d.lastChecks[row.ID]
		if d.due(s, row, check, now) {
			var m *deployment.Step
			check, m = evaluateDeployment(s, row, now)
			if w := d.watches.byID[row.ID]; w != nil && acceptsVersion(m) {
				w.ready.Notify()
			} else if m != nil && len(moves) < maxTransitionsPerEntry {
				moves = append(moves, *m)
				d.log(row, m)
				check = deploymentCheck{} // the transition invalidates the cached result
			}
		}
		checks[row.ID] = check
		if !check.next.IsZero() {
			deadline = api.Earliest(deadline, check.next)
		}
		return true
	})
	d.lastChecks = checks
	if len(moves) > 0 {
		if err := d.Apply(&fsm.AdvanceDeployments{Moves: moves}); err != nil {
			return 0, deadline, fmt.Errorf("failed to update deployments: %w", err)
		}
	}
	return table.NumActive(), deadline, nil
}

// due reports whether the deployment needs to be re-evaluated. The cost of this check is independent of the instance
// count, so a large job is only scanned when the outcome may have changed.
func (d *Loop) due(s *fsm.Snapshot, row *model.Deployment, last deploymentCheck, now time.Time) bool {
	job := s.Job(row.Job)
	placed, healthy, worsened := s.CurrentHealth(row.Job)
	desired, unpromoted := 0, false
	for _, t := range job.Tasks {
		desired += t.Count
		unpromoted = unpromoted || row.Unpromoted(t.Name)
	}
	switch {
	case last.row != row.ModifyIndex, last.job != job.ModifyIndex, last.worsened != worsened, !now.Before(last.next):
		return true
	case last.awaitsDependent, job.AwaitsAnyRelease(), last.outage != unplacedByOutage(s, row.Job):
		return true
	case healthy >= desired && placed >= desired: // the deployment may be complete
		return true
	}
	if healthy <= last.healthy {
		return false
	}
	return unpromoted || now.Sub(last.at) >= recountInterval
}

// evaluateDeployment evaluates one deployment and returns its status transition, or nil if the status is unchanged.
func evaluateDeployment(s *fsm.Snapshot, row *model.Deployment, now time.Time) (deploymentCheck, *deployment.Step) {
	job := s.Job(row.Job)
	_, healthy, worsened := s.CurrentHealth(row.Job)
	v := Assess(s, row, now)
	check := deploymentCheck{row: row.ModifyIndex, job: job.ModifyIndex, worsened: worsened, healthy: healthy, at: now,
		next: v.Next, awaitsDependent: v.AwaitsDependent, outage: unplacedByOutage(s, row.Job)}
	if v.Step == "" {
		// Instances that are placed after this check will have their own health deadlines. Schedule the next check
		// early enough that none of those deadlines is missed.
		if row.Status == api.DeploymentRunning {
			check.next = api.Earliest(check.next, now.Add(shortestDeadline(job)))
		}
		return check, nil
	}
	return check, &deployment.Step{ID: row.ID, Seen: row.ModifyIndex, To: v.Step, Task: v.Task,
		Reason: reason.Join(transitionReason(s, &v), v.Advice), Healthy: v.Healthy, Tasks: v.Tasks}
}

// Assess calls rollout.Assess for an active deployment.
func Assess(s *fsm.Snapshot, d *model.Deployment, now time.Time) rollout.Outcome {
	w := rollout.Waits{Runs: s.OneOffs(d.Job), Outage: unplacedByOutage(s, d.Job), Ahead: s.ProgressAhead}
	w.Completed = s.Completed
	w.Reverts = func() bool { return s.RevertsOnFailure(d.Job) }
	if e := s.Open(d.Job); e != nil {
		w.Evaluating = e.Status == api.EvalPending
	}
	w.Release = s.ReleaseWait(s.Job(d.Job))
	for _, run := range w.Runs {
		if !w.Outage && !run.Job.IsConsole() {
			w.Outage = unplacedByOutage(s, run.Job.Name)
		}
	}
	return rollout.Assess(d, s.Job(d.Job), Rows(s, d.Job), now, w)
}

// unplacedByOutage reports whether only a node's fault or the hold keeps an instance of the job from being placed.
func unplacedByOutage(s *fsm.Snapshot, job string) bool {
	if s.HoldOn(job) != "" {
		return true
	}
	e := s.Open(job)
	return e != nil && slices.ContainsFunc(e.Explanations, func(x api.Explanation) bool { return x.Outage })
}

// transitionReason returns the reason for a status change. For failures, it includes the message of the offending
// instance, which is usually more informative.
func transitionReason(s *fsm.Snapshot, v *rollout.Outcome) api.Reason {
	a, ok := s.AllocationStatusOf(v.Culprit)
	if v.Step != model.StepFail || !ok {
		return v.Reason
	}
	cause := reason.Without(a.Message, reason.Restart)     // "restart in 8s" would stay there forever
	if a.Message == "" && a.Failure == model.FailureExit { // It runs again, between two crashes.
		cause = reason.Exit.New(int(a.ExitCode), int(a.Signal))
	}
	if cause == "" {
		return v.Reason
	}
	quoted := reason.Limit(reason.Without(cause, reason.LogIn), maxQuoted)
	return reason.Join(reason.About.New(v.Reason, quoted), reason.Only(cause, reason.LogIn))
}

// Rows returns the allocations that determine the health of a job's deployment. For instances on a node that
// has reconnected, CreatedAt is set to the reconnect time, which resets their healthy_deadline. They need the extra
// time because their health was unknown during the outage and they may have to restart. For instances that are
// stopping, ProgressAt is the end of the time that their task allows for it.
func Rows(s *fsm.Snapshot, job string) iter.Seq[model.AllocationRow] {
	return func(yield func(model.AllocationRow) bool) {
		var node *api.Node // Remember the last node, since consecutive rows are often on the same one.
		for row := range s.JobRows(job) {
			if node == nil || node.ID != row.Node {
				node = s.Node(row.Node)
			}
			reconnected := node != nil && node.Disconnection != nil && !node.Disconnection.Until.IsZero()
			if reconnected && row.Live() {
				row.CreatedAt = max(row.CreatedAt, node.Disconnection.Until.UnixNano())
			}
			endedByEngine := row.Phase.Terminal() && row.Failure == model.FailureEngine
			if endedByEngine && (node == nil || !node.Unhealthy()) {
				row.Failure = model.FailureDisconnect // It is still not the task's fault, but the outage is over.
			}
			if row.Live() && row.Desired == api.DesiredStop {
				row.ProgressAt += int64(stopTime(s.JobVersion(job, row.Version), row.Task))
			}
			if !yield(row) {
				return
			}
		}
	}
}

// stopTime returns how long an orderly stop of one of the task's instances can take.
func stopTime(job *api.Job, task string) time.Duration {
	if job == nil || job.Task(task) == nil {
		return 0
	}
	return job.Task(task).TimeToStop()
}

// shortestDeadline returns the shortest healthy_deadline among the job's tasks.
func shortestDeadline(job *api.Job) time.Duration {
	shortest := job.Tasks[0].Update.HealthyDeadline
	for _, t := range job.Tasks {
		shortest = min(shortest, t.Update.HealthyDeadline)
	}
	return shortest
}

func (d *Loop) log(row *model.Deployment, m *deployment.Step) {
	switch m.To {
	case model.StepFail:
		d.Logger.Warn("deployment failed", "job", row.Job, "version", row.Version, "reason",
			wording.Reason(m.Reason))
	case model.StepSucceed:
		d.Logger.Info("deployment succeeded", "job", row.Job, "version", row.Version)
	case model.StepPromote:
		d.Logger.Info("deployment promoted", "job", row.Job, "version", row.Version)
	}
}
