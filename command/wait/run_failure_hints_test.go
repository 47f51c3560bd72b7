package wait

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
)

// fixedMembers is a cluster that only knows its members.
type fixedMembers struct {
	api.Cluster
	members []api.Member
}

func (c *fixedMembers) Members(context.Context) ([]api.Member, error) { return c.members, nil }

func TestJoinAddressIsTheLeaders(t *testing.T) {
	c := &fixedMembers{members: []api.Member{
		{Name: "s2", Role: api.RoleServer, Status: api.MemberAlive, GossipAddr: "10.0.0.2:5557"},
		{Name: "s1", Role: api.RoleServer, Status: api.MemberAlive, GossipAddr: "10.0.0.1:5557", Leader: true},
	}}
	m := newRunMonitor(pipedSession(io.Discard), c, &RunFlags{})
	if got := m.joinAddress(t.Context()); got != "10.0.0.1" {
		t.Errorf("got %s", got)
	}
}

func TestAdviceOnFailingSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		m := newRunMonitor(pipedSession(&out), nil, &RunFlags{Secret: "shop:db"})
		m.add(api.RegisteredJob{Name: "web", Version: 2}, false)
		a := &api.Allocation{Task: "web", JobVersion: 2}
		d := &api.DeploymentView{Version: 2, Status: api.DeploymentRunning, Deadline: time.Now().Add(10 * time.Minute)}
		job := &api.Job{Name: "web", Type: api.JobService, Tasks: []*api.Task{api.DefaultTask("web")}}
		job.Version = 2
		job.Name, job.Tasks[0].Secrets = "shop:web", api.SecretVersions{"db": 2}
		m.jobs["web"].status = &api.JobStatus{Job: job, Allocations: []*api.Allocation{a}, Deployment: d}
		for a.Restarts = range 3 {
			m.onUpdate(t.Context(), "web")
			if strings.Count(out.String(), "cube secret revert shop:db") != min(a.Restarts, 1) {
				t.Errorf("after %d restarts:\n%s", a.Restarts, &out)
			}
		}
		if !strings.Contains(out.String(), "will fail within 10m") {
			t.Errorf("the advice is missing or wrong:\n%s", &out)
		}
	})
}

func TestOtherRestartsAreNotBlamedOnSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		m := newRunMonitor(pipedSession(&out), nil, &RunFlags{Secret: "db"})
		m.add(api.RegisteredJob{Name: "web", Version: 2}, false)
		job := &api.Job{Name: "web", Type: api.JobService, Tasks: []*api.Task{api.DefaultTask("web")}}
		job.Version = 2
		job.Tasks[0].Secrets = api.SecretVersions{"db": 2}
		job.Tasks = append(job.Tasks, api.DefaultTask("cache"))
		reloaded := &api.Allocation{ID: "w", Task: "web", JobVersion: 2, Restarts: 3, CreateIndex: 5}
		cache := &api.Allocation{ID: "c", Task: "cache", JobVersion: 2, CreateIndex: 5}
		m.jobs["web"].observe(&api.JobStatus{Job: job, Allocations: []*api.Allocation{cache, reloaded},
			Deployment: &api.DeploymentView{Version: 2, Status: api.DeploymentRunning, CreateIndex: 9}},
			nil)
		cache.Restarts++
		m.onUpdate(t.Context(), "web")
		if out.String() != "" {
			t.Errorf("false alarm:\n%s", &out)
		}
		reloaded.Restarts++
		m.onUpdate(t.Context(), "web")
		if !strings.Contains(out.String(), "is failing with the new value") {
			t.Errorf("the advice is missing or wrong:\n%s", &out)
		}
	})
}

// fixedNodes is a cluster that only knows its nodes.
type fixedNodes struct {
	api.Cluster
	nodes []*api.NodeView
}

func (c *fixedNodes) ListNodes(context.Context, api.Query) ([]*api.NodeView, api.ReadMeta, error) {
	return c.nodes, api.ReadMeta{}, nil
}

func TestFailureNamesUsernsRemap(t *testing.T) {
	remaps := map[string]api.DriverInfo{"docker": {Attributes: map[string]string{api.AttributeUsernsRemap: "true"}}}
	c := &fixedNodes{nodes: []*api.NodeView{
		{Node: api.Node{ID: "1", Name: "n1", Drivers: remaps}}, {Node: api.Node{ID: "2", Name: "n2"}},
	}}
	m := newRunMonitor(pipedSession(io.Discard), c, &RunFlags{})
	for node, want := range map[string]bool{"1": true, "2": false} {
		got := strings.Join(m.usernsRemapLines(t.Context(), []*api.Allocation{{NodeID: node}}), "\n")
		if strings.Contains(got, "On n1, Docker runs with userns-remap") != want {
			t.Errorf("after a failure on node %s: got %q", node, got)
		}
	}
}
