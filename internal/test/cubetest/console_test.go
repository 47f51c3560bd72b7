package cubetest

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/attach"
	"cube/client/driver"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// open opens a console and returns its allocation.
func (c oneOffs) open(r api.ConsoleRequest) (a *api.Allocation) {
	c.t.Helper()
	opened, err := c.Up().OpenConsole(c.t.Context(), c.job, r, api.WriteMeta{})
	c.must(opened, err)
	return oneOffs{c.Cluster, opened.Jobs[0].Name}.await("the console is placed", func(s *api.JobStatus) bool {
		return len(s.Allocations) == 1
	}).Allocations[0]
}

// attach starts a console's container. The returned function waits for its exit code and error output.
func (c oneOffs) attach(ctx context.Context, a *api.Allocation) func() (int, string) {
	c.t.Helper()
	conn, err := c.Up().Exec(ctx, a.ID, api.ExecRequest{Command: []string{"repair"}, Fresh: true})
	c.must(conn, err)
	var out bytes.Buffer
	codes := make(chan int, 1)
	go func() {
		code, _ := (&attach.Client{Stdout: &out, Stderr: &out}).Run(ctx, conn) // an error makes the code -1
		codes <- code
	}()
	oneOffs{c.Cluster, a.Job}.runs(a.Task, 1)
	return func() (int, string) { return <-codes, out.String() }
}

// gone waits until nothing is left of a console.
func (c oneOffs) gone(a *api.Allocation) {
	c.t.Helper()
	c.Eventually("the console is gone", 3*time.Minute, func(ctx context.Context) error {
		_, _, err := c.Up().Job(ctx, a.Job, api.Query{})
		if left := c.containers(a.Job); api.CodeOf(err) != api.CodeNotFound || len(left) > 0 {
			return fmt.Errorf("%d containers, and reading its job returns %v", len(left), err)
		}
		return nil
	})
}

func TestConsoleLeavesNothingBehind(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := oneOffs{New(t, 1, 1), "web"}
		c.NodesReady(1, 30*time.Second)
		c.Submit("task \"web\" {\ndriver = \"fake\"\ncount = 0\n}")

		a := c.open(api.ConsoleRequest{Memory: 64})
		wait := c.attach(t.Context(), a)
		c.exit(a, driver.Exit{Code: 137, Signal: 9, OOM: true})
		if code, out := wait(); code != 137 || !strings.Contains(out, "out of memory (limit 64 MiB)") {
			t.Errorf("exit code %d, output %q", code, out)
		}
		c.gone(a)

		a = c.open(api.ConsoleRequest{}) // The user never attaches.
		time.Sleep(10 * time.Second)     // virtual time
		if len(c.containers(a.Job)) > 0 {
			t.Error("the container started without a command")
		}
		c.gone(a)

		a = c.open(api.ConsoleRequest{})
		ctx, hangUp := context.WithCancel(t.Context())
		wait = c.attach(ctx, a)
		hangUp()
		wait()
		c.gone(a)

		a = c.open(api.ConsoleRequest{})
		wait = c.attach(t.Context(), a)
		c.node(a).Crash()
		c.node(a).Return()
		wait()
		c.gone(a)
	})
}

func TestConsoleAndSingleWriter(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := oneOffs{New(t, 1, 2), "db"}
		db := func(config string) string {
			return "task \"db\" {\ndriver = \"fake\"\ncount = 2\n" +
				"volume \"data\" {\ndestination = \"/v\"\nreplicated = true\n}\n" +
				"update { max_parallel = 2 }\nconfig {\n" + config + "\n}\n}"
		}
		c.NodesReady(2, 30*time.Second)
		for _, n := range c.Clients {
			c.must(c.Up().CreateVolume(t.Context(), api.VolumeOrder{Name: "data", Node: n.Name}, api.WriteMeta{}))
		}
		c.Submit(db(""))
		home := c.runs("db", 1, 1)[1].NodeID
		c.deployment(api.DeploymentSuccessful, "")
		a := c.open(api.ConsoleRequest{Instance: 1})
		if !a.Volumes[0].Reads() || a.NodeID != home {
			t.Errorf("beside a healthy instance, the console has %+v on %s", a.Volumes, a.NodeName)
		}
		c.gone(a)
		c.runs("db", 1, 1)

		c.Submit(db("run_for = \"1s\"\nexit_code = 1"))
		time.Sleep(time.Minute) // virtual time
		a = c.open(api.ConsoleRequest{Instance: 1})
		if a.Volumes[0].Reads() || a.NodeID != home {
			t.Errorf("for a crashing instance, the console has %+v on %s", a.Volumes, a.NodeName)
		}
		instance := func(live bool) func(*api.JobStatus) bool {
			return func(s *api.JobStatus) bool {
				found := false
				for _, a := range s.Allocations {
					found = found || (a.Slot == 1 && !a.Phase.Terminal())
				}
				return found == live
			}
		}
		time.Sleep(20 * time.Second)
		c.await("the instance stays stopped", instance(false))
		if second := c.open(api.ConsoleRequest{Instance: 1}); !second.Volumes[0].Reads() {
			t.Error("two consoles can write to the volume")
		}
		c.gone(a)
		c.await("the instance is back", instance(true))
	})
}

func TestConsoleLeavesBusyWritersAlone(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := oneOffs{New(t, 1, 1), "db"}
		c.NodesReady(1, 30*time.Second)
		const task = "task %q {\ndriver = \"fake\"\nvolume \"data\" { destination = \"/v\" }\n%s\n}"
		c.Submit(fmt.Sprintf(task, "db", `update { min_healthy_time = "1m" }`))
		c.exit(c.runs("db", 1)[0], driver.Exit{Code: 1})
		time.Sleep(10 * time.Second) // virtual time
		if a := c.open(api.ConsoleRequest{}); !a.Volumes[0].Reads() {
			t.Error("the console stopped a database that is recovering from one crash")
		}

		c.job = "dump"
		c.Submit(fmt.Sprintf(task, "dump", "type = \"batch\"\nperiodic { crons = [\"30 2 * * *\"] }"))
		c.must(c.Up().DispatchJob(t.Context(), "dump", api.DispatchRequest{}, api.WriteMeta{}))
		time.Sleep(10 * time.Second)
		if a := c.open(api.ConsoleRequest{}); !a.Volumes[0].Reads() {
			t.Error("the console can write beside a run")
		}
	})
}
