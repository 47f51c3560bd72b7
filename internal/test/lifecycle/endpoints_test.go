package lifecycle

import (
	"bytes"
	"context"
	"fmt"
	"reflect"
	"slices"

	"cube/agent/server/network/routing"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// follower is a node that follows every task, and only learns about changes from a server's cache.
type follower struct {
	call     *routing.Call
	names    []string
	services map[string]*model.Service
}

func newFollower(m *fsm.Machine) *follower {
	return &follower{call: routing.New(m).Begin("n0"), services: map[string]*model.Service{}}
}

func (w *world) catchUp(f *follower, names []string) {
	if !slices.Equal(names, f.names) {
		f.names = names
		followed := make([]rpc.FollowedName, len(names))
		for i, name := range names {
			followed[i].Name = name
			if s := f.services[name]; s != nil {
				followed[i].Version = s.Version
			}
		}
		if err := f.call.Subscribe(context.Background(), followed); err != nil {
			w.fatalf("%v", err)
		}
	}
	changes, _, err := f.call.Changes(context.Background(), &api.Node{ID: "n0"}, false)
	if err != nil {
		w.fatalf("%v", err)
	}
	for _, s := range changes {
		f.services[s.Name] = s
	}
}

// checkEndpoints checks that the follower has exactly the instances that should be listed.
func (w *world) checkEndpoints(s *fsm.Snapshot) {
	names := slices.Clone(w.follower.names)
	want := map[string][]string{}
	for job := range s.Jobs() {
		for row := range s.JobRows(job.Name) {
			row.Task = s.ServedTask(&row)
			name, task := api.ServiceName(row.Job, row.Task), job.Task(row.Task)
			hasName := task != nil && len(task.Ports) > 0
			if job.Parent != "" || (!hasName && !hasOldPorts(s, row.Job, row.Task)) {
				continue
			}
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
			if row.Wanted() && row.Phase == api.PhaseRunning && row.Health != api.HealthUnknown {
				healthy := row.Health == api.HealthHealthy
				want[name] = append(want[name], fmt.Sprintln(row.ID, s.Node(row.Node).Address, healthy,
					healthy && row.Disconnected, s.IsCanary(&row)))
			}
		}
	}
	w.catchUp(w.follower, names)
	for _, name := range names {
		var got []string
		for _, e := range w.follower.services[name].Endpoints {
			got = append(got, fmt.Sprintln(e.ID, e.Address, e.State != model.EndpointUnhealthy,
				e.State == model.EndpointDisconnected, e.Canary))
		}
		slices.Sort(got)
		slices.Sort(want[name])
		if !slices.Equal(got, want[name]) {
			w.fatalf("%s has the endpoints %q, want %q", name, got, want[name])
		}
	}
}

// hasOldPorts reports whether a task has a wanted instance with ports. It then keeps its name, in any version.
func hasOldPorts(s *fsm.Snapshot, job, task string) bool {
	for row := range s.JobRows(job) {
		if row.Task == task && row.Wanted() && len(s.JobVersion(job, row.Version).Task(task).Ports) > 0 {
			return true
		}
	}
	return false
}

// checkServersAgree checks that a server that starts from a snapshot gives the same answers, including the versions.
func (w *world) checkServersAgree() {
	var b bytes.Buffer
	other := fsm.New()
	if err := w.m.Snapshot().Persist(&b); err != nil {
		w.fatalf("persist: %v", err)
	}
	if err := other.Restore(&b); err != nil {
		w.fatalf("restore: %v", err)
	}
	w.checkEndpoints(w.m.Snapshot())
	fresh := newFollower(other)
	w.catchUp(fresh, w.follower.names)
	for name, want := range fresh.services {
		if got := w.follower.services[name]; !reflect.DeepEqual(got, want) {
			w.fatalf("the patched service is %+v, but a new server has %+v", got, want)
		}
	}
}
