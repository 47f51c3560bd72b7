package deployments

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// deploymentRig runs Deployments on a state without Raft, one pass at a time.
type deploymentRig struct {
	*testing.T
	*Loop
	index uint64
	at    time.Time
}

func newDeploymentRig(t *testing.T, count int) *deploymentRig {
	r := &deploymentRig{T: t, at: time.Unix(1_700_000_000, 0)}
	r.Loop = &Loop{State: loop.State{Machine: fsm.New(), Now: func() time.Time { return r.at },
		Logger: hclog.NewNullLogger(),
		Apply:  func(b fsm.Body) error { r.apply(b); return nil }}}
	task := api.DefaultTask("web")
	task.Image, task.Count = "cube/hello:1", count
	job := &api.Job{Name: "web", Type: api.JobService, Priority: 50, Tasks: []*api.Task{task}}
	job.Canonicalize()
	r.apply(&fsm.InitCluster{ClusterID: "c"})
	r.apply(&fsm.RegisterNode{Ready: true, Node: &api.Node{ID: "n1", Name: "n1",
		Resources: api.Resources{CPU: 1000, Memory: 1024}}})
	r.apply(&fsm.RegisterJobs{Jobs: []*api.Job{job}})
	return r
}

func (r *deploymentRig) apply(body fsm.Body) {
	r.Helper()
	r.index++
	if result := r.Machine.Apply(r.index, &fsm.Command{At: r.at.UnixNano(), Who: "test",
		Body: body}); result.Err != nil || len(result.Rejections) > 0 {
		r.Fatalf("%T: %+v", body, result)
	}
}

// sweep makes one pass, checks the status of the deployment and returns the next deadline.
func (r *deploymentRig) sweep(want api.DeploymentStatus) (next time.Time) {
	r.Helper()
	_, next, err := r.Evaluate(r.at)
	if d := r.Machine.Snapshot().Deployment("web"); err != nil || d.Status != want {
		r.Fatalf("at %s the deployment is %s: %s (%v); want %s", r.at.UTC().Format(time.TimeOnly), d.Status, d.Reason,
			err, want)
	}
	return next
}

func (r *deploymentRig) place(slot uint32) {
	r.Helper()
	job := r.Machine.Snapshot().Job("web")
	r.apply(&fsm.CommitPlan{Plan: &model.Plan{BaseIndex: r.index,
		Jobs: []model.JobPlan{{Evaluation: r.Machine.Snapshot().Open("web").ID, Job: "web",
			JobModifyIndex: job.ModifyIndex, Status: api.EvalBlocked,
			Placements: []model.Placement{{Task: "web", Slot: slot, Version: job.Version, Node: "n1",
				Held: job.Tasks[0].Resources}}}}}})
}

func (r *deploymentRig) report(slot uint32, health api.HealthStatus) {
	r.Helper()
	for row := range r.Machine.Snapshot().JobRows("web") {
		if row.Slot == slot {
			r.apply(&fsm.UpdateStatuses{Reports: []fsm.NodeReport{{Node: "n1", Statuses: []model.AllocationStatus{
				{ID: row.ID, Seq: row.Seq + 1, Phase: api.PhaseRunning, Health: health}}}}})
		}
	}
}

// TestDeadlineOfLaterInstance checks that an instance has its own healthy_deadline, even though placing it does not
// trigger a new check.
func TestDeadlineOfLaterInstance(t *testing.T) {
	r := newDeploymentRig(t, 1)
	r.sweep(api.DeploymentRunning) // nothing is placed yet
	r.at = r.at.Add(time.Minute)
	r.place(0)
	r.sweep(api.DeploymentRunning)
	r.at = r.at.Add(4 * time.Minute)
	next := r.sweep(api.DeploymentRunning)
	if want := r.at.Add(time.Minute); !next.Equal(want) {
		t.Errorf("next check in %s, want %s (the instance's deadline)", next.Sub(r.at), want.Sub(r.at))
	}
	r.at = next
	r.sweep(api.DeploymentFailed)
}

// TestUnhealthyInstanceIsNoticed checks that a deployment fails when an instance becomes unhealthy, even if the
// instance was not counted while it was healthy.
func TestUnhealthyInstanceIsNoticed(t *testing.T) {
	r := newDeploymentRig(t, 3)
	r.place(0)
	r.place(1)
	r.sweep(api.DeploymentRunning)
	r.at = r.at.Add(time.Minute)
	r.report(0, api.HealthHealthy)
	r.sweep(api.DeploymentRunning)
	r.at = r.at.Add(time.Second)
	r.report(1, api.HealthHealthy)
	r.sweep(api.DeploymentRunning)
	r.at = r.at.Add(4*time.Minute - time.Second)
	r.sweep(api.DeploymentRunning)
	r.at = r.at.Add(time.Second)
	r.report(1, api.HealthUnhealthy)
	r.sweep(api.DeploymentFailed)
}

// TestMissingImage checks that a deployment fails as soon as a client reports that the image does not exist, but not
// after other failed starts.
func TestMissingImage(t *testing.T) {
	r := newDeploymentRig(t, 1)
	r.place(0)
	r.sweep(api.DeploymentRunning)
	report := func(f model.Failure) {
		for row := range r.Machine.Snapshot().JobRows("web") {
			r.apply(&fsm.UpdateStatuses{Reports: []fsm.NodeReport{{Node: "n1", Statuses: []model.AllocationStatus{
				{ID: row.ID, Seq: row.Seq + 1, Restarts: row.Restarts + 1, Failure: f,
					Message: reason.StartFailed.New(errors.New("image web:9 not found"))}}}}})
		}
	}
	r.at = r.at.Add(time.Second)
	report(model.FailureStart)
	r.sweep(api.DeploymentRunning)
	r.at = r.at.Add(time.Second)
	report(model.FailureImage)
	r.sweep(api.DeploymentFailed)
	if got, want := wording.Reason(r.Machine.Snapshot().Deployment("web").Reason),
		"web[0] cannot pull its image: start failed: image web:9 not found"; got != want {
		t.Errorf("failure reason = %q, want %q", got, want)
	}
}

// TestPromoteAfterScaling checks that canaries can be promoted if there are enough of them for the new, lower count.
func TestPromoteAfterScaling(t *testing.T) {
	r := newDeploymentRig(t, 3)
	holders := map[uint32]api.ID{}
	for slot := range uint32(3) {
		r.place(slot)
		r.report(slot, api.HealthHealthy)
	}
	for row := range r.Machine.Snapshot().JobRows("web") {
		holders[row.Slot] = row.ID
	}
	r.sweep(api.DeploymentSuccessful)

	old := r.Machine.Snapshot().Job("web")
	job, task := *old, *old.Tasks[0]
	task.Image, task.Update.Canary = "cube/hello:2", 2
	job.Tasks = []*api.Task{&task}
	r.apply(&fsm.RegisterJobs{Jobs: []*api.Job{&job}})
	commit := func(p model.JobPlan) {
		s := r.Machine.Snapshot()
		p.Evaluation, p.Job, p.JobModifyIndex, p.Status = s.Open("web").ID, "web", s.Job("web").ModifyIndex,
			api.EvalBlocked
		r.apply(&fsm.CommitPlan{Plan: &model.Plan{BaseIndex: r.index, Jobs: []model.JobPlan{p}}})
	}
	for slot := range uint32(2) {
		commit(model.JobPlan{Placements: []model.Placement{{Task: "web", Slot: slot, Version: 2, Node: "n1",
			Held: task.Resources, Replaces: holders[slot], Beside: true}}})
		r.report(slot, api.HealthHealthy)
	}
	r.sweep(api.DeploymentRunning)
	r.apply(&fsm.ScaleJob{Name: "web", Count: 1})
	var above []model.Stop
	for row := range r.Machine.Snapshot().JobRows("web") {
		if row.Slot > 0 {
			above = append(above, model.Stop{Allocation: row.ID, Reason: "count reduced"})
		}
	}
	commit(model.JobPlan{Stops: above})
	r.sweep(api.DeploymentRunning)
	d := r.Machine.Snapshot().Deployment("web")
	if n := d.Tasks[0].Desired; n != 1 {
		t.Errorf("desired count = %d, want 1", n)
	}
	r.apply(&fsm.ChangeDeployment{ID: d.ID, DeploymentAction: api.DeploymentAction{Action: api.DeploymentPromote}})
}

func TestPullOnlyFailsOnceItStandsStill(t *testing.T) {
	r := newDeploymentRig(t, 1)
	r.place(0)
	pulled := func(mib int) {
		for row := range r.Machine.Snapshot().JobRows("web") {
			r.apply(&fsm.UpdateStatuses{Reports: []fsm.NodeReport{{Node: "n1", Statuses: []model.AllocationStatus{
				{ID: row.ID, Seq: row.Seq + 1, Phase: api.PhasePreparing,
					Message: reason.Progress.New(fmt.Sprint(mib))},
			}}}})
		}
	}
	for mib := range 60 {
		r.at = r.at.Add(time.Minute)
		pulled(mib)
		r.sweep(api.DeploymentRunning)
	}
	r.at = r.at.Add(api.DefaultHealthyDeadline)
	pulled(59)
	r.sweep(api.DeploymentFailed)
}
