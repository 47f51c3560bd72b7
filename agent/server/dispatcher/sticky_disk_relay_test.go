package dispatcher_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent/server/dispatcher"
	"cube/agent/server/nodes"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/model"
	"cube/internal/lib/rpc"
	"cube/scheduler"
)

// migrationRig is a state with nodes. Its methods act as the scheduler and the nodes.
type migrationRig struct {
	*testing.T
	m     *fsm.Machine
	index uint64
	at    time.Time
}

func newMigrationRig(t *testing.T, change func(*api.Task)) *migrationRig {
	r := &migrationRig{T: t, m: fsm.New(), at: time.Unix(1_700_000_000, 0)}
	task := api.DefaultTask("web")
	task.Image, task.Resources = "cube/hello:1", api.Resources{CPU: 200, Memory: 128}
	change(task)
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

// sticky makes a task's data move with it.
func sticky(t *api.Task) {
	t.EphemeralDisk, t.Migrate.Order = &api.EphemeralDisk{Sticky: true}, api.OrderStopFirst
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

// report sets the phase of all instances that should run, and ends those that should stop.
func (r *migrationRig) report(phase api.Phase) {
	r.Helper()
	for _, row := range slices.Collect(r.m.Snapshot().JobRows("web")) {
		st := model.AllocationStatus{ID: row.ID, Seq: row.Seq + 1, Phase: phase,
			HasDisk: phase == api.PhaseRunning && r.m.Snapshot().Job("web").Tasks[0].Sticky(),
			Health:  model.HealthOf(phase, api.HealthHealthy)}
		if row.Desired == api.DesiredStop {
			st.Phase, st.Health = api.PhaseComplete, row.Health
		}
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

// told returns what the node of an allocation learns about previous instances.
func (r *migrationRig) told(row model.AllocationRow) (a model.Assignment) {
	dispatcher.AssignPrevious(r.m.Snapshot(), &row, &a)
	return a
}

// drained reports whether the drain of a node is complete, and returns its progress.
func (r *migrationRig) drained(node string) (bool, string) {
	s := r.m.Snapshot()
	due, _ := nodes.DueDrains(s, r.at)
	return slices.Contains(due, node), strings.Join(nodes.DrainStatus(s, s.Node(node)).Lines(), "; ")
}

// TestDrainMovesData checks that the new node learns where the data is, that only this node can fetch it, and that the
// drain waits for it.
func TestDrainMovesData(t *testing.T) {
	r := newMigrationRig(t, sticky)
	first := r.row()
	r.apply(&fsm.DrainNode{Node: "n1", Begin: &api.DrainRequest{Deadline: time.Hour}})
	r.schedule()
	r.report(api.PhaseRunning)
	waits := func(want string) {
		t.Helper()
		if due, lines := r.drained("n1"); due || lines != "0 of 1 instances moved; "+want {
			t.Errorf("drain complete: %v, progress %q; want %q", due, lines, want)
		}
	}
	waits("web[0] has no replacement yet, and its data is still on this node")
	r.schedule()
	next := r.row()
	waits("web[0] is starting on n2 and still has to copy its data from this node")
	a := r.told(next)
	if !a.Moved || a.Previous != (model.PreviousAllocation{Allocation: first.ID, Node: "n1", NodeName: "n1"}) {
		t.Errorf("the new node got %+v", a)
	}
	for _, c := range []struct {
		node    string
		request rpc.FetchRequest
		want    api.Code
	}{
		{"n2", rpc.FetchRequest{Allocation: next.ID, Previous: first.ID}, ""},
		{"n2", rpc.FetchRequest{Allocation: next.ID, Previous: first.ID, Copied: true}, ""},
		{"n1", rpc.FetchRequest{Allocation: next.ID, Previous: first.ID}, api.CodeForbidden},
		{"n2", rpc.FetchRequest{Allocation: next.ID, Previous: next.ID}, api.CodeForbidden},
		{"n1", rpc.FetchRequest{Allocation: first.ID, Previous: first.ID}, api.CodeForbidden},
		{"n2", rpc.FetchRequest{Allocation: 12345, Previous: first.ID}, api.CodeUnavailable},
		{"n2", rpc.FetchRequest{Allocation: next.ID, Previous: 12345}, api.CodeForbidden},
	} {
		previous, err := dispatcher.CheckFetch(r.m.Snapshot(), c.node, c.request)
		if api.CodeOf(err) != c.want || err == nil && previous.Node != "n1" {
			t.Errorf("%s requests %+v: got error %v, want code %q", c.node, c.request, err, c.want)
		}
	}
	r.report(api.PhasePreparing)
	waits("web[0] is starting on n2 and still has to copy its data from this node")
	r.report(api.PhaseRunning)
	if due, lines := r.drained("n1"); !due || lines != "1 of 1 instances moved" {
		t.Errorf("drain complete: %v, progress %q", due, lines)
	}
	if a := r.told(r.row()); a.Previous.Allocation != next.ID {
		t.Errorf("after the move, the disk is with %+v", a.Previous)
	}
}

// TestDrainStopsWaitingForData checks that a drain waits neither beyond its deadline nor for a stopped job.
func TestDrainStopsWaitingForData(t *testing.T) {
	r := newMigrationRig(t, sticky)
	r.apply(&fsm.DrainNode{Node: "n1", Begin: &api.DrainRequest{Deadline: time.Hour}})
	r.schedule()
	r.report(api.PhaseRunning)
	if due, _ := r.drained("n1"); due {
		t.Error("the drain does not wait for the data")
	}
	r.at = r.at.Add(time.Hour)
	if due, _ := r.drained("n1"); !due {
		t.Error("the drain waits beyond its deadline")
	}
	r.at = r.at.Add(-time.Minute)
	r.apply(&fsm.StopJob{Name: "web"})
	if due, _ := r.drained("n1"); !due {
		t.Error("the drain waits for a stopped job")
	}
}

// TestOnlyStickyDataMoves checks that instances without a sticky disk get no data, and that a lost instance is not
// marked as moved.
func TestOnlyStickyDataMoves(t *testing.T) {
	r := newMigrationRig(t, func(*api.Task) {})
	r.apply(&fsm.DrainNode{Node: "n1", Begin: &api.DrainRequest{Deadline: time.Hour}})
	r.schedule()
	if a := r.told(r.row()); !a.Moved || a.Previous.Allocation != 0 {
		t.Errorf("the replacement got %+v", a)
	}
	if _, err := dispatcher.CheckFetch(r.m.Snapshot(), "n2",
		rpc.FetchRequest{Allocation: r.row().ID, Previous: r.row().Replaces}); api.CodeOf(err) != api.CodeForbidden {
		t.Errorf("fetched data that is not sticky: %v", err)
	}

	r = newMigrationRig(t, func(*api.Task) {})
	r.apply(&fsm.NodesDown{Nodes: []string{"n1"}})
	r.schedule()
	if a := r.told(r.row()); a.Moved || r.row().Node != "n2" {
		t.Errorf("the replacement of a lost instance got %+v", a)
	}

	r = newMigrationRig(t, sticky)
	first := r.row()
	r.apply(&fsm.StopAllocation{ID: first.ID}) // An instance that should go on would wait for its node.
	r.schedule()
	r.apply(&fsm.NodesDown{Nodes: []string{"n1"}})
	r.schedule()
	a := r.told(r.row())
	if a.Previous.Allocation != first.ID {
		t.Errorf("the replacement of a lost instance got %+v", a)
	}
	if _, err := dispatcher.CheckFetch(r.m.Snapshot(), "n2",
		rpc.FetchRequest{Allocation: r.row().ID, Previous: first.ID}); api.CodeOf(err) != api.CodeConflict ||
		err.Error() != "node n1 is down" {
		t.Errorf("fetched data from a node that is down: %v", err)
	}
}
