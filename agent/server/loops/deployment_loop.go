package loops

import (
	"context"
	"fmt"
	"iter"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/deployment"
	"cube/scheduler/rollout"
)

const (
	// Between two passes the loop waits for pausePerDeployment per active deployment, within these limits, so that one
	// pass handles a burst of status reports.
	minDeploymentPause = 50 * time.Millisecond
	pausePerDeployment = time.Millisecond
	maxDeploymentPause = time.Second
	// recountInterval limits how often a job's instances are counted if the only change is that more of them are
	// healthy. It is much shorter than the default progress_deadline, and long enough for a job that is starting
	// 100,000 instances.
	recountInterval = 15 * time.Second
	// maxTransitionsPerEntry is the maximum number of moves in one log entry.
	maxTransitionsPerEntry = 256
	// maxQuoted limits how much of an instance's own message is quoted as the reason for a failed deployment, in bytes.
	maxQuoted = 240
)

// Deployments judges active deployments: it promotes them, completes them, or fails them when they miss a deadline.
type Deployments struct {
	State
	lastChecks map[api.ID]deploymentCheck // active deployments
}

// deploymentCheck records when a deployment was last judged, and the facts that the decision was based on.
type deploymentCheck struct {
	row uint64 // modify index of the deployment
	job uint64 // modify index of the job
	// worsened is the index of the latest change that can fail the deployment; see fsm.Snapshot.CurrentHealth.
	worsened uint64
	healthy  int
	at       time.Time
	next     time.Time
}

// Run returns when ctx ends or an entry cannot be written.
func (d *Deployments) Run(ctx context.Context) error { return run(ctx, d.Now, d.pass) }

func (d *Deployments) pass(now time.Time) (wakeup, error) {
	deployments, allocations, jobs := d.watch(fsm.TableDeployments), d.watch(fsm.TableAllocations),
		d.watch(fsm.TableJobs)
	active, at, err := d.Evaluate(now)
	wake := wakeup{changes: [4]<-chan struct{}{deployments}, at: at}
	if active > 0 {
		wake.changes = [4]<-chan struct{}{deployments, allocations, jobs}
	}
	wake.pause = min(maxDeploymentPause, max(minDeploymentPause, time.Duration(active)*pausePerDeployment))
	return wake, err
}

// Evaluate judges the deployments for which something has changed. It returns how many are active, and the next
// deadline.
func (d *Deployments) Evaluate(now time.Time) (active int, deadline time.Time, err error) {
	s := d.Machine.Snapshot()
	table := s.Deployments()
	var moves []deployment.Step
	checks := make(map[api.ID]deploymentCheck, table.NumActive())
	table.Active(func(row *api.Deployment) bool {
		j := d.lastChecks[row.ID]
		if d.due(s, row, j, now) {
			var m *deployment.Step
			if j, m = evaluateDeployment(s, row, now); m != nil && len(moves) < maxTransitionsPerEntry {
				moves = append(moves, *m)
				d.log(row, m)
				j = deploymentCheck{} // the move changes the row
			}
		}
		checks[row.ID] = j
		if !j.next.IsZero() {
			deadline = api.Earliest(deadline, j.next)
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

// due reports whether a deployment needs to be judged again. Its cost does not grow with the job, so the instances of a
// large job are only counted when the result may have changed.
func (d *Deployments) due(s *fsm.Snapshot, row *api.Deployment, last deploymentCheck, now time.Time) bool {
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
	case healthy >= desired && placed >= desired: // it may be complete
		return true
	}
	return healthy > last.healthy && (unpromoted || now.Sub(last.at) >= recountInterval)
}

// evaluateDeployment judges one deployment. The move is nil if the deployment keeps its status.
func evaluateDeployment(s *fsm.Snapshot, row *api.Deployment, now time.Time) (deploymentCheck, *deployment.Step) {
	job := s.Job(row.Job)
	_, healthy, worsened := s.CurrentHealth(row.Job)
	v := rollout.Assess(row, job, DeploymentRows(s, row.Job), now)
	j := deploymentCheck{row: row.ModifyIndex, job: job.ModifyIndex, worsened: worsened, healthy: healthy, at: now,
		next: v.Next}
	if v.Step == "" {
		// Instances that are placed later cannot miss their deadline before this time.
		if row.Status == api.DeploymentRunning {
			j.next = api.Earliest(j.next, now.Add(shortestDeadline(job)))
		}
		return j, nil
	}
	return j, &deployment.Step{ID: row.ID, Seen: row.ModifyIndex, To: v.Step, Reason: transitionReason(s, &v),
		Healthy: v.Healthy, Tasks: v.Tasks}
}

// transitionReason returns the reason for a move. It includes the message of the instance that caused a failure, which
// usually says more than the verdict.
func transitionReason(s *fsm.Snapshot, v *rollout.Outcome) api.Reason {
	if v.Step == api.StepFail && v.Culprit != 0 {
		if a, ok := s.Allocation(v.Culprit); ok && a.Message != "" {
			return api.NewReason(api.ReasonAbout, v.Reason, api.LimitReason(a.Message, maxQuoted))
		}
	}
	return v.Reason
}

// DeploymentRows returns the allocations that determine the health of a job's deployment. If an instance's node was
// disconnected, CreatedAt is the time of the reconnect. So the instance gets a full healthy_deadline: its health was
// unknown before that, and it may have to start again.
func DeploymentRows(s *fsm.Snapshot, job string) iter.Seq[api.AllocationRow] {
	return func(yield func(api.AllocationRow) bool) {
		var node *api.Node // neighboring rows are often on the same node
		for row := range s.JobRows(job) {
			if node == nil || node.ID != row.Node {
				node = s.Node(row.Node)
			}
			if node != nil && node.Disconnection != nil && !node.Disconnection.Until.IsZero() && row.Live() {
				row.CreatedAt = max(row.CreatedAt, node.Disconnection.Until.UnixNano())
			}
			if !yield(row) {
				return
			}
		}
	}
}

// shortestDeadline returns the shortest healthy_deadline of the job's tasks.
func shortestDeadline(job *api.Job) time.Duration {
	shortest := job.Tasks[0].Update.HealthyDeadline
	for _, t := range job.Tasks {
		shortest = min(shortest, t.Update.HealthyDeadline)
	}
	return shortest
}

func (d *Deployments) log(row *api.Deployment, m *deployment.Step) {
	switch m.To {
	case api.StepFail:
		d.Logger.Warn("deployment failed", "job", row.Job, "version", row.Version, "reason",
			wording.Reason(m.Reason))
	case api.StepSucceed:
		d.Logger.Info("deployment succeeded", "job", row.Job, "version", row.Version)
	case api.StepPromote:
		d.Logger.Info("deployment promoted", "job", row.Job, "version", row.Version)
	}
}
