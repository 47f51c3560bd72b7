package volumes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/scheduler"
)

var owner = &api.Permissions{Owner: true}

// volumeRig is a state with nodes that register the volumes they are asked to create.
type volumeRig struct {
	*testing.T
	m      *fsm.Machine
	index  uint64
	silent bool                       // nodes do not register their changes
	before func(c model.VolumeChange) // called before a node makes a change
	steps  []string                   // what nodes were asked to do
}

type volumeNode struct {
	rpc.Worker
	w  *volumeRig
	id string
}

func (n volumeNode) Volume(_ context.Context, c model.VolumeChange) (*model.VolumeDone, error) {
	n.w.steps = append(n.w.steps, string(c.Step))
	if n.w.before != nil {
		n.w.before(c)
	}
	row := *n.w.m.Snapshot().Node(n.id)
	v := api.NodeVolume{Name: c.Name, Path: "/made/" + c.Name, Made: &api.VolumeOrigin{By: c.By}}
	row.Volumes = slices.DeleteFunc(slices.Clone(row.Volumes), func(o api.NodeVolume) bool { return o.Name == c.Name })
	if c.Step == model.VolumeMake || c.Step == model.VolumeOffer {
		row.Volumes = append(row.Volumes, v)
	}
	if !n.w.silent && c.Step != model.VolumeRemove {
		slices.SortFunc(row.Volumes, func(a, b api.NodeVolume) int { return strings.Compare(a.Name, b.Name) })
		n.w.do(&fsm.RegisterNode{Node: &row})
	}
	return &model.VolumeDone{Volume: v, Kept: c.Step == model.VolumeMake}, nil
}

func (w *volumeRig) do(body fsm.Body) {
	w.Helper()
	w.index++
	c := &fsm.Command{At: int64(w.index) * int64(time.Second), Body: body}
	if r := w.m.Apply(w.index, c); r.Err != nil {
		w.Fatal(r.Err)
	}
}

func (w *volumeRig) schedule() {
	s := w.m.Snapshot()
	w.do(&fsm.CommitPlan{Plan: scheduler.Schedule(s, s.Runnable(0), scheduler.Options{})})
}

// run starts a job that writes to a volume.
func (w *volumeRig) run(name, volume string) {
	task := api.DefaultTask(name)
	task.Image, task.Volumes = "hello", []api.VolumeRequest{{Name: "v", Source: volume, Destination: "/v"}}
	j := &api.Job{Name: name, Type: api.JobService, Tasks: []*api.Task{task}}
	j.Canonicalize()
	w.do(&fsm.RegisterJobs{Jobs: []*api.Job{j}})
	w.schedule()
}

func (w *volumeRig) cluster() *catalog {
	return &catalog{
		snapshot: w.m.Snapshot, watch: w.m.Watch,
		worker: func(id string) (rpc.Worker, error) {
			if id == "n3" {
				return nil, api.Errorf(api.CodeUnavailable, "no session")
			}
			return volumeNode{w: w, id: id}, nil
		},
	}
}

func newVolumeRig(t *testing.T) *volumeRig {
	w := &volumeRig{T: t, m: fsm.New()}
	w.do(&fsm.InitCluster{ClusterID: "c1"})
	for i := range 4 {
		n := &api.Node{ID: fmt.Sprintf("n%d", i), Name: fmt.Sprintf("host-%d", i), Incarnation: 1,
			Resources: api.Resources{CPU: 4000, Memory: 8192, Disk: 1000},
			Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}},
			Volumes:   []api.NodeVolume{{Name: "assets", Path: "/srv"}}}
		w.do(&fsm.RegisterNode{Node: n, Ready: true})
	}
	w.do(&fsm.NodesDown{Nodes: []string{"n2"}, Reason: "silent"})
	return w
}

func (w *volumeRig) create(node, name string) (*api.VolumeView, error) {
	return w.cluster().create(w.Context(), w.m.Snapshot().Node(node), api.VolumeOrder{Name: name, Node: node},
		api.VolumeLabel{}, api.WriteMeta{Who: "ann"})
}

func (w *volumeRig) remove(name, node string, noUndo bool) (*api.VolumeView, error) {
	v, err := findView(owner, w.m.Snapshot(), name, w.m.Snapshot().Node(node))
	if err != nil {
		return nil, err
	}
	v, err = w.cluster().delete(w.Context(), v, noUndo, func() error { return nil })
	if err == nil {
		w.do(&fsm.ReleaseVolume{Node: v.NodeID, Volume: name}) // as Server.DeleteVolume does
	}
	return v, err
}

func (w *volumeRig) refused(err error, code api.Code, says string) {
	w.Helper()
	if api.CodeOf(err) != code || !strings.Contains(fmt.Sprint(err), says) {
		w.Errorf("%v; want %s containing %q", err, code, says)
	}
}

// text lists the volumes whose names begin with prefix.
func (w *volumeRig) text(prefix string) string {
	var all []string
	for _, v := range listViews(owner, w.m.Snapshot(), prefix) {
		line := v.Name + " on " + v.NodeName + " used by " + v.Hold.String()
		for _, c := range v.Claims {
			line += " (" + c.Name + ")"
		}
		if !v.IsConfigured() {
			line += ", created by " + v.Made.By
		}
		if v.Gone {
			line += ", gone"
		}
		all = append(all, line)
	}
	return strings.Join(all, "\n")
}

func TestVolumes(t *testing.T) {
	w := newVolumeRig(t)
	v, err := w.create("n1", "data")
	if err != nil || v.NodeName != "host-1" || !v.Kept || v.Made.By != "ann" {
		t.Fatalf("created %+v, %v", v, err)
	}
	w.run("db", "data")
	if want := "data on host-1 used by 1 writer (db[0]), created by ann"; w.text("data") != want {
		t.Errorf("got\n%s\nwant\n%s", w.text("data"), want)
	}
	_, err = w.remove("data", "", true)
	w.refused(err, api.CodeConflict, "volume data on node host-1 is in use by db[0]: stop the job first")

	_, err = w.create("n2", "x")
	w.refused(err, api.CodeUnavailable, "cannot create volume x: node host-2 is down")
	_, err = w.create("n3", "x")
	w.refused(err, api.CodeUnavailable, "cannot create volume x: node host-3 is not connected")
	_, err = w.remove("assets", "n1", false)
	w.refused(err, api.CodeConflict, "is defined in the agent configuration on node host-1")
	_, err = w.remove("assets", "", false)
	w.refused(err, api.CodeAmbiguous, "4 nodes have a volume assets: use -node to select one")
	_, err = w.remove("nothing", "", false)
	w.refused(err, api.CodeNotFound, `volume "nothing" not found`)
	_, err = w.remove("data", "n0", false)
	w.refused(err, api.CodeNotFound, `node host-0 has no volume "data"`)

	w.do(&fsm.StopJob{Name: "db"})
	w.schedule()
	for r := range w.m.Snapshot().NodeRows("n1") {
		w.do(&fsm.UpdateStatuses{Reports: []fsm.NodeReport{{Node: "n1",
			Statuses: []model.AllocationStatus{{ID: r.ID, Seq: 1, Phase: api.PhaseComplete}}}}})
	}
	w.steps = nil
	if v, err := w.remove("data", "", true); err != nil || v.Kept || w.text("data") != "" {
		t.Errorf("deleted %+v, %v; left: %q", v, err, w.text("data"))
	}
	if got := strings.Join(w.steps, " "); got != "withdraw remove" {
		t.Errorf("the node was asked to %s", got)
	}
}

// TestInstancePlacedDuringVolumeDelete places an instance that uses a volume while that volume is being deleted. The
// node must keep the volume.
func TestInstancePlacedDuringVolumeDelete(t *testing.T) {
	w := newVolumeRig(t)
	if _, err := w.create("n1", "data"); err != nil {
		t.Fatal(err)
	}
	w.before = func(c model.VolumeChange) {
		if c.Step == model.VolumeWithdraw {
			w.run("db", "data")
		}
	}
	w.steps = nil
	_, err := w.remove("data", "", true)
	w.refused(err, api.CodeConflict, "is in use by db[0]")
	if got := strings.Join(w.steps, " "); got != "withdraw offer" {
		t.Errorf("the node was asked to %s", got)
	}
	if want := "data on host-1 used by 1 writer (db[0]), created by "; w.text("data") != want {
		t.Errorf("got\n%s\nwant\n%s", w.text("data"), want)
	}
}

// TestNodeDoesNotRegisterVolumes checks that a change fails if the node does not register it.
func TestNodeDoesNotRegisterVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newVolumeRig(t)
		if _, err := w.create("n1", "data"); err != nil {
			t.Fatal(err)
		}
		w.silent, w.steps = true, nil
		_, err := w.create("n1", "more")
		w.refused(err, api.CodeUnknown, "created volume more, but has not registered it with the leader yet")
		_, err = w.remove("data", "", true)
		w.refused(err, api.CodeUnavailable, "failed to delete volume data: node host-1 did not register")
		if got := strings.Join(w.steps, " "); got != "make withdraw offer" {
			t.Errorf("the node was asked to %s", got)
		}
	})
}
