package autoscale

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	// autoscaleInterval is shorter than the maximum age of a node's usage sample, so each measurement is an average
	// over the whole interval.
	autoscaleInterval = 15 * time.Second
	// warmUp is how long an instance must run before its usage counts. Many programs use extra CPU at startup.
	warmUp = time.Minute
)

// Autoscaler adjusts the counts of tasks that have a scale block. Its samples are not replicated, so a new leader has
// to observe a task for the full period before it changes the count.
type Autoscaler struct {
	loop.State
	// Measure returns the current usage of the given instances. It omits those that it can't measure.
	Measure func(context.Context, *fsm.Snapshot, []model.AllocationRow) []api.InstanceUsage
	// ReadRequests reads the given services' request counters on the given edge nodes. The result has one entry for
	// each edge, in the same order. The entry is nil if the edge doesn't respond.
	ReadRequests func(ctx context.Context, edges, services []string) []map[string]rpc.RequestTotal

	readings edgeReadings                                 // from the latest pass; only used by Run
	tasks    atomic.Pointer[map[taskName]*autoscaledTask] // result of the latest pass; immutable once stored
}

type taskName struct{ job, task string }

// autoscaledTask contains a task's samples and the latest decision.
type autoscaledTask struct {
	scaleInput
	job       *api.Job
	instances []model.AllocationRow // the running instances
	decision  api.Reason
}

// Run runs the loop until ctx is canceled or a Raft write fails.
func (a *Autoscaler) Run(ctx context.Context) error {
	first := loop.Wakeup{At: a.Now().Add(autoscaleInterval)} // Give the nodes time to connect to a new leader.
	first.Wait(ctx, a.Now)
	return loop.Run(ctx, a.Now, func(now time.Time) (loop.Wakeup, error) {
		return loop.Wakeup{At: now.Add(autoscaleInterval)}, a.pass(ctx, now)
	})
}

func (a *Autoscaler) pass(ctx context.Context, now time.Time) error {
	snapshot := a.Machine.Snapshot()
	tasks := autoscaledTasks(snapshot, now)
	var instances []model.AllocationRow
	for _, t := range tasks {
		if t.policy.HasResourceTarget() {
			instances = append(instances, t.instances...)
		}
	}
	usage := map[string]api.Usage{}
	for _, u := range a.Measure(ctx, snapshot, instances) {
		usage[u.Allocation] = u.Usage
	}
	earlier := a.readings
	a.readings = a.readEdges(ctx, snapshot, tasks)
	if ctx.Err() != nil {
		return nil
	}
	for name, t := range tasks {
		if t.policy.HasTarget() && !t.deploying {
			sample := t.takeSample(snapshot, usage)
			if t.policy.Requests > 0 {
				requests, complete := a.readings.averageSince(earlier, api.ServiceName(name.job, name.task))
				sample.requests = requests
				sample.requestsMissing = !complete
			}
			t.samples = append(a.earlierSamples(name, t), sample)
		}
		t.instances = nil
		if err := a.decide(name, t); err != nil {
			return fmt.Errorf("failed to scale job %q: %w", name.job, err)
		}
	}
	a.tasks.Store(&tasks)
	return nil
}

// autoscaledTasks returns the tasks that have a scale block, except for those of stopped jobs.
func autoscaledTasks(s *fsm.Snapshot, now time.Time) map[taskName]*autoscaledTask {
	tasks := map[taskName]*autoscaledTask{}
	for j := range s.Jobs() {
		if j.Stopped || !slices.ContainsFunc(j.Tasks, func(t *api.Task) bool { return t.Scale != nil }) {
			continue
		}
		d := s.Deployment(j.Name)
		deploying := d != nil && d.Status.Active()
		failed := d != nil && d.Status == api.DeploymentFailed
		running := map[string][]model.AllocationRow{}
		for row := range s.JobRows(j.Name) {
			// Old instances remain after a failed deployment. New instances would run the version that failed.
			if failed && row.Wanted() && row.Version != j.Version {
				deploying = true
			}
			if row.Wanted() && row.Phase == api.PhaseRunning {
				running[row.Task] = append(running[row.Task], row)
			}
		}
		for _, t := range j.Tasks {
			if t.Scale == nil {
				continue
			}
			next := &autoscaledTask{job: j,
				scaleInput: scaleInput{policy: t.Scale, count: t.Count, deploying: deploying, now: now}}
			if t.Scale.HasTarget() && !deploying {
				next.instances = running[t.Name]
			}
			tasks[taskName{j.Name, t.Name}] = next
		}
	}
	return tasks
}

// previous returns the task's state from the latest pass, or nil if that pass didn't see the same version of the job.
func (a *Autoscaler) previous(j *api.Job, task string) *autoscaledTask {
	tasks := a.tasks.Load()
	if tasks == nil {
		return nil
	}
	t := (*tasks)[taskName{j.Name, task}]
	if t == nil || !sameVersion(t.job, j) {
		return nil
	}
	return t
}

// sameVersion reports whether a and b are the same version of a job. Comparing the numbers isn't enough, because a job
// that is purged and submitted again can have the same version number and different tasks.
func sameVersion(a, b *api.Job) bool {
	return a.Version == b.Version && a.SubmittedAt.Equal(b.SubmittedAt)
}

// earlierSamples returns a copy of the samples that are still relevant. Samples taken at a different count are
// discarded, so every change is followed by a full period of observation.
func (a *Autoscaler) earlierSamples(name taskName, t *autoscaledTask) []usageSample {
	before := a.previous(t.job, name.task)
	if before == nil || before.count != t.count {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(before.samples), func(s usageSample) bool {
		return t.now.Sub(s.at) > scaleDownAfter+maxSampleGap
	})
}

func (t *autoscaledTask) takeSample(s *fsm.Snapshot, usage map[string]api.Usage) usageSample {
	sample := usageSample{at: t.now}
	for _, row := range t.instances {
		u := usage[s.Text().Format(row.ID)]
		switch {
		case !t.policy.HasResourceTarget():
			// Requests are measured at the edges, so there is no usage data from the instance's node.
			if row.Health == api.HealthHealthy {
				sample.measured++
			}
		case u.At.IsZero():
			// An instance that keeps crashing often has no usage data. This must not block scaling.
			sample.missing = sample.missing || row.Health == api.HealthHealthy || row.Disconnected
		case u.At.Sub(time.UnixMilli(s.StartedAt(row.ID))) >= warmUp: // Both times come from the node's clock.
			sample.measured++
			sample.cpu += 100 * float64(max(0, u.CPU)) / float64(max(1, row.Held.CPU))
			sample.memory += 100 * float64(max(0, u.Memory)) / float64(max(1, row.Held.Memory))
		}
	}
	return sample
}

// decide records the decision for a task and commits the new count, if there is one.
func (a *Autoscaler) decide(name taskName, t *autoscaledTask) error {
	count, why := decideCount(t.scaleInput)
	t.decision = reason.CountKept.New(t.count, why)
	// Measuring takes time. If a user has changed the job since then, the user's change takes precedence.
	current := a.Machine.Snapshot().Job(name.job)
	if count == t.count || !t.sameIn(current, name.task) {
		return nil
	}
	err := a.Apply(&fsm.ScaleJob{Name: name.job, Task: name.task, Count: count, CheckIndex: &current.ModifyIndex,
		Why: why})
	if len(api.LossesOf(err)) > 0 {
		t.decision = reason.CountKept.New(t.count, reason.FromText(err.Error()))
	}
	if code := api.CodeOf(err); code == api.CodeConflict || code == api.CodeNotFound {
		return nil
	}
	if err == nil {
		t.decision = reason.CountChanged.New(t.count, count, why)
		t.samples = nil
		a.Logger.Info("scaled task", "job", name.job, "task", name.task, "from", t.count, "to", count,
			"reason", wording.Reason(why))
	}
	return err
}

// sameIn reports whether the task is unchanged in j since it was measured. The job may be nil.
func (t *autoscaledTask) sameIn(j *api.Job, task string) bool {
	if j == nil || j.Stopped || !sameVersion(j, t.job) {
		return false
	}
	current := j.Task(task)
	return current != nil && current.Count == t.count
}

// Status describes the autoscaling of the job's tasks. It is safe for concurrent use. On a server that isn't the
// leader, call it on a nil Autoscaler to get the policies without decisions.
func (a *Autoscaler) Status(j *api.Job, now time.Time) (all []api.AutoscaleStatus) {
	for _, t := range j.Tasks {
		if t.Scale == nil || j.Stopped {
			continue
		}
		limits, _ := t.Scale.LimitsAt(now) // The decision reports the error.
		status := api.AutoscaleStatus{Task: t.Name, Min: limits.Min, Max: limits.Max,
			Policy: wording.ScalePolicy(t.Scale, limits)}
		if a != nil {
			if last := a.previous(j, t.Name); last != nil {
				status.Decision, status.DecidedAt = wording.Reason(last.decision), last.now.UTC()
			}
		}
		all = append(all, status)
	}
	return all
}
