//go:build integration

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"syscall"
	"testing"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// TestSimulation simulates the loss of a node, kills the node, and compares the results.
func TestSimulation(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newFleet(t)
	file := write(t, "web.hcl", fmt.Sprintf(`task "web" {
  count = 6
  image = "%s"
  resources {
    cpu    = 0.05
    memory = 32
  }
}
`, helloimage.Tag))
	f.does("task", "run", file)
	victim := f.places("web").fullest()

	code, out := f.cube("sim", "node-down", victim)
	if code != 0 || !strings.HasPrefix(out, "Everything would fit: ") || !strings.Contains(out, victim+" (down)") {
		t.Errorf("sim node-down exited with %d:\n%s", code, out)
	}
	code, out = f.cube("sim", "node-down", "n1", "drain", "n2", "node-down", "n3")
	if code != 1 || !strings.HasPrefix(out, "Not everything would fit: 6 instances not placed") {
		t.Errorf("sim without any node exited with %d:\n%s", code, out)
	}
	code, out = f.cube("sim", "scale", "web=9", "run", file)
	if code != 0 ||
		!strings.HasPrefix(out, "Everything would fit") {
		t.Errorf("sim with a count and a file exited with %d:\n%s", code, out)
	}
	for _, bad := range [][]string{{"node-down", "n9"}, {"scale", "nope=3"}, {"scale", "web=many"}, {"eat", "n1"}} {
		if code, out := f.cube(append([]string{"sim"}, bad...)...); code != 255 || strings.Count(out, "\n") > 2 {
			t.Errorf("sim %v exited with %d:\n%s", bad, code, out)
		}
	}

	var sim api.Simulation
	code, out = f.cube("sim", "-json", "node-down", victim)
	if err := json.Unmarshal([]byte(out), &sim); code != 0 || err != nil || sim.Moved == 0 {
		t.Fatalf("sim -json exited with %d, %v:\n%s", code, err, out)
	}
	want := f.places("web")
	if len(want) == 0 || want[victim] != sim.Moved {
		t.Fatalf("%d instances of %v would move", sim.Moved, want)
	}
	delete(want, victim)
	for _, to := range sim.Jobs[0].Tasks[0].To {
		want[to.Node] += to.Count
	}
	for _, c := range f.clients {
		if c.name == victim {
			c.end(t, syscall.SIGKILL)
		}
	}
	waittest.Eventually(f.t, "the instances are where the simulation placed them", generous, func() error {
		if got := f.places("web"); !maps.Equal(got, want) {
			return fmt.Errorf("instances: %v, want %v", got, want)
		}
		return nil
	})
}

// TestClusterStatus checks the status of a cluster that can lose a node and a server, and of one that cannot.
func TestClusterStatus(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newFleet(t)
	file := write(t, "web.hcl", fmt.Sprintf(`task "web" {
  count = 3
  image = "%s"
  constraint { distinct_hosts = true }
  resources {
    cpu    = 0.05
    memory = 32
  }
}
`, helloimage.Tag))
	status := func(holds func(*api.ClusterStatus) bool) string {
		t.Helper()
		var text string
		waittest.Eventually(f.t, "the expected cluster status", generous, func() error {
			s, _, err := f.up().ClusterStatus(t.Context(), api.Query{})
			if err != nil || !holds(s) {
				return fmt.Errorf("%+v, %v", s, err)
			}
			var code int
			code, text = f.cube("cluster", "status")
			if code != 0 {
				return fmt.Errorf("cluster status exited with %d:\n%s", code, text)
			}
			return nil
		})
		return text
	}
	text := status(func(s *api.ClusterStatus) bool {
		return s.Voters == 3 && s.Healthy == 3 && s.Spare == 1 && s.Nodes.Ready == 3 &&
			s.NodeLossCheck.Tolerated == api.ToleratedYes
	})
	if !strings.Contains(text, "3 of 3 voters healthy, can lose 1") || !strings.Contains(text, "No task stops.") {
		t.Errorf("cluster status of an idle cluster:\n%s", text)
	}
	// With an instance on every node, no node can take another one.
	f.does("task", "run", file)
	text = status(func(s *api.ClusterStatus) bool {
		return s.NodeLossCheck.Tolerated == api.ToleratedNo && s.NodeLossCheck.Failing == 3
	})
	if strings.Count(text, "can't run elsewhere: constraint distinct_hosts.") != 3 {
		t.Errorf("cluster status with a task on distinct hosts:\n%s", text)
	}
	leader := f.leader().name
	for _, s := range f.servers {
		if s.name != leader {
			s.end(t, syscall.SIGKILL)
			break
		}
	}
	text = status(func(s *api.ClusterStatus) bool { return s.Healthy == 2 && s.Spare == 0 })
	if !strings.Contains(text, "2 of 3 voters healthy, cannot lose another") ||
		!strings.Contains(text, "unhealthy") {
		t.Errorf("cluster status without one server:\n%s", text)
	}
}

// placed maps node names to numbers of running instances.
type placed map[string]int

func (p placed) fullest() (node string) {
	for n, count := range p {
		if node == "" || count > p[node] {
			node = n
		}
	}
	return node
}

func (f *fleet) places(job string) placed {
	f.t.Helper()
	allocs, _, err := f.up().JobAllocations(f.t.Context(), job, api.Query{})
	if err != nil {
		f.t.Fatal(err)
	}
	out := placed{}
	for _, a := range allocs {
		if a.Phase == api.PhaseRunning && a.Desired == api.DesiredRun {
			out[a.NodeName]++
		}
	}
	return out
}
