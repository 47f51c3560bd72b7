package dispatcher

import (
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
)

// migrationRig is a state with nodes. Its methods act as the scheduler and the nodes.
type migrationRig struct {
	*testing.T
	m     *fsm.Machine
	index uint64
	at    time.Time
}

func newMigrationRig(t *testing.T) *migrationRig {
	r := &migrationRig{T: t, m: fsm.New(), at: time.Unix(1_700_000_000, 0)}
	task := api.DefaultTask("web")
	task.Image, task.Resources = "cube/hello:1", api.Resources{CPU: 200, Memory: 128}
	job := &api.Job{Name: "web", Type: api.JobService, Priority: 50, Tasks: []*api.Task{task}}
	job.Canonicalize()
	r.apply(&fsm.InitCluster{ClusterID: "c"})
	r.node("n1")
	r.apply(&fsm.RegisterJobs{Jobs: []*api.Job{job}})
	r.schedule()
	r.report(api.PhaseRunning)
	r.node("n2")
	return r
}

func (r *migrationRig) apply(body fsm.Body) {
	r.Helper()
	r.index++
	if result := r.m.Apply(r.index, &fsm.Command{At: r.at.UnixNano(), Who: "alice", Body: body}); result.Err != nil ||
		len(result.Rejections) > 0 {
		r.Fatalf("%T: %+v", body, result)
	}
}

func (r *migrationRig) node(name string) {
	r.apply(&fsm.RegisterNode{Ready: true, Node: &api.Node{ID: name, Name: name,
		Resources: api.Resources{CPU: 1000, Memory: 1024, Disk: 1024},
		Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}}})
}

func (r *migrationRig) schedule() {
	r.Helper()
	s := r.m.Snapshot()
	if e := s.Open("web"); e != nil {
		r.apply(&fsm.CommitPlan{Plan: scheduler.Schedule(s, []*api.Evaluation{e},
			scheduler.Options{Now: r.at.UnixNano()})})
	}
}

// report sets the phase of all instances.
func (r *migrationRig) report(phase api.Phase) {
	r.Helper()
	for _, row := range slices.Collect(r.m.Snapshot().JobRows("web")) {
		st := model.AllocationStatus{ID: row.ID, Seq: row.Seq + 1, Phase: phase,
			Health: model.HealthOf(phase, api.HealthHealthy)}
		if row.Live() {
			r.apply(&fsm.UpdateStatuses{Reports: []fsm.NodeReport{{Node: row.Node,
				Statuses: []model.AllocationStatus{st}}}})
		}
	}
}

// row returns the latest allocation.
func (r *migrationRig) row() (latest model.AllocationRow) {
	for row := range r.m.Snapshot().JobAllRows("web") {
		if row.ID > latest.ID {
			latest = row
		}
	}
	return latest
}

func TestDrainedInstancesMoveAndLostOnesDoNot(t *testing.T) {
	for want, command := range map[bool]fsm.Body{
		true:  &fsm.DrainNode{Node: "n1", Begin: &api.DrainRequest{Deadline: time.Hour}},
		false: &fsm.NodesDown{Nodes: []string{"n1"}},
	} {
		r := newMigrationRig(t)
		r.apply(command)
		r.schedule()
		row := r.row()
		if got := isMoved(r.m.Snapshot(), &row); got != want || row.Node != "n2" {
			t.Errorf("after %T, the replacement is on %s, and moved = %v", command, row.Node, got)
		}
	}
}
