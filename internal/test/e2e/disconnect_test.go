//go:build integration

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const keptTask = `
task "web" {
  image = "%s"
  args  = ["-listen", ""]
  disconnect {
    lost_after = "5m"
  }
  update {
    min_healthy_time = "200ms"
  }
  resources {
    cpu    = 0.05
    memory = 32
  }
}
`

const fencedTask = `
task "one" {
  image = "%s"
  args  = ["-listen", ""]
  disconnect {
    lost_after           = "5m"
    replace              = false
    stop_on_client_after = "5s"
  }
  update {
    min_healthy_time = "200ms"
  }
  resources {
    cpu    = 0.05
    memory = 32
  }
}
`

// apart starts a server with a short node-down timeout, and two clients.
func apart(t *testing.T, server, first, second string) *fleet {
	t.Helper()
	f := &fleet{t: t,
		servers: []*process{{name: "s1", bind: server, dir: t.TempDir(), log: &lockedBuffer{},
			args: []string{"-server"}}}}
	f.servers[0].start(t)
	t.Cleanup(f.close)
	f.join("n1", first)
	f.join("n2", second)
	f.applySettings("scheduling {\nnode_grace = \"1s\"\ndisconnect_after = \"2s\"\n}")
	f.learnID()
	return f
}

// of returns the live instances of a job, oldest first.
func (f *fleet) of(job string) []*api.Allocation {
	f.t.Helper()
	all, _, err := f.up().JobAllocations(f.t.Context(), job, api.Query{})
	if err != nil {
		f.t.Fatal(err)
	}
	all = slices.DeleteFunc(all, func(a *api.Allocation) bool { return a.Phase.Terminal() })
	slices.SortFunc(all, func(a, b *api.Allocation) int { return a.CreatedAt.Compare(b.CreatedAt) })
	return all
}

// TestDisconnect suspends a client. Its instance must be kept, and a replacement must start. After the reconnect, the
// original must continue and the replacement must be stopped. Then cutOff kills the server.
func TestDisconnect(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := apart(t, "127.0.9.170", "127.0.9.171", "127.0.9.172")
	file := write(t, "web.hcl", fmt.Sprintf(keptTask, helloimage.Tag))
	f.does("task", "run", file)
	before := f.agree("web", 1, 100*time.Second)[0]
	original := f.of("web")[0]
	holder := f.clients[slices.IndexFunc(f.clients, func(p *process) bool { return p.name == original.NodeName })]
	if err := holder.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	stopped := true
	t.Cleanup(func() {
		if stopped {
			_ = holder.cmd.Process.Signal(syscall.SIGCONT)
		}
	})
	waittest.Eventually(f.t, "a replacement is running", generous, func() error {
		if live := f.of("web"); len(live) != 2 || live[0].Disconnected == nil || live[0].Phase != api.PhaseRunning ||
			live[1].Health != api.HealthHealthy || live[1].Replaces != original.ID {
			return fmt.Errorf("%s: %d instances", names(live), len(live))
		}
		return nil
	})
	f.agree("web", 2, 100*time.Second)
	said := fmt.Sprintf("web[0] on %s disconnected since ", holder.name)
	for _, args := range [][]string{{"task", "status", "web"}, {"task", "explain", "web"},
		{"task", "timeline", "web"}} {
		if code, out := f.cube(args...); code != 0 || !strings.Contains(out, said) ||
			!strings.Contains(out, ", lost at ") {
			t.Errorf("%s exited with %d, want %q:\n%s", strings.Join(args, " "), code, said, out)
		}
	}
	f.says(0, holder.name+" disconnected since", "alloc", "status", original.ID)

	if err := holder.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	stopped = false
	after := f.agree("web", 1, generous)[0]
	if after.ID != before.ID || after.StartedAt != before.StartedAt {
		t.Errorf("the container changed from %+v to %+v", before, after)
	}
	waittest.Eventually(f.t, "only the original is left", 100*time.Second, func() error {
		if live := f.of("web"); len(live) != 1 || live[0].ID != original.ID || live[0].Disconnected != nil {
			return fmt.Errorf("%s", names(live))
		}
		return nil
	})
	why := "node " + holder.name + " reconnected and the original instance is kept: reconcile is keep_original"
	f.says(0, why, "task", "timeline", "web")
	f.cutOff(t, before)
}

// cutOff kills the only server. The instance with stop_on_client_after must be stopped, and the other one must keep
// running. When the server is back, it must be told the reason.
func (f *fleet) cutOff(t *testing.T, other container) {
	f.does("task", "run", write(t, "one.hcl", fmt.Sprintf(fencedTask, helloimage.Tag)))
	first := f.of("one")[0]
	f.servers[0].end(t, syscall.SIGKILL)
	waittest.Eventually(f.t, "only the other instance is running", generous, func() error {
		if left := f.running(); len(left) != 1 || left[0].ID != other.ID {
			return fmt.Errorf("containers: %+v", left)
		}
		return nil
	})
	f.servers[0].start(t)
	waittest.Eventually(f.t, "a replacement is running", generous, func() error {
		a, _, err := f.api(0).Allocation(t.Context(), first.ID, api.Query{})
		if err != nil {
			return err
		}
		live := f.of("one")
		if a.Phase != api.PhaseFailed || !strings.HasPrefix(a.Message, "disconnected from all servers for ") ||
			!strings.HasSuffix(a.Message, "(stop_on_client_after is 5s)") {
			return fmt.Errorf("%s: %s", a.Phase, a.Message)
		}
		if len(live) != 1 || live[0].Health != api.HealthHealthy {
			return fmt.Errorf("%s", names(live))
		}
		return nil
	})
	f.says(0, " lost contact with all servers", "task", "timeline", "one")
	f.says(0, " lost contact with all servers", "task", "explain", "one")
	for text, want := range map[string]string{
		"replace = false":      "replace requires lost_after",
		"lost_after = \"-1s\"": "lost_after",
		"lost_after = \"10s\"\nstop_on_client_after = \"10s\"": "stop_on_client_after must be less " +
			"than lost_after (10s), got 10s",
		"stop_on_client_after = \"1s\"": "stop_on_client_after must be between 5s and 1 year, got 1s",
		"lost_after = \"10s\"\nreconcile = \"best\"": "invalid reconcile \"best\": must be one of " +
			"keep_original, keep_replacement, longest_running",
		"lost_after = \"10s\"\nreplace = false\nreconcile = \"keep_replacement\"": "reconcile is not allowed " +
			"with replace = false",
	} {
		file := write(t, "bad.hcl", "task \"bad\" {\n  image = \"x\"\n  disconnect {\n"+text+"\n  }\n}\n")
		f.says(1, want, "task", "run", file)
	}
}

func names(list []*api.Allocation) (out string) {
	for _, a := range list {
		out += fmt.Sprintf("%s %s on %s is %s and %s; ", a.Name, a.ID, a.NodeName, a.Phase, a.Health)
	}
	return out
}
