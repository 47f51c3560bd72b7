package cubetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/client/driver"
	"cube/internal/test/memnet"
)

// selects checks the outline of a part of the list of problems.
func (c *Cluster) selects(client *rest.Client, f api.ProblemFilter, want ...string) {
	c.t.Helper()
	list, _, err := client.Problems(c.t.Context(), f, api.Query{})
	if err != nil {
		c.t.Fatal(err)
	}
	if got := outline(list.Problems); !slices.Equal(got, want) {
		c.t.Errorf("%+v: got %q, want %q", f, got, want)
	}
}

func TestEveryScreenBlamesTheDeadMachine(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, _ := shopCluster(t, 3)
		c.Submit(fakeTask("pinned", tiny, onNode("m3"), `namespace = "blog"`))
		c.Submit(fakeTask("fine", tiny, onNode("m1")))
		time.Sleep(time.Minute)
		c.Clients[2].powerOff()
		time.Sleep(2 * time.Minute)

		c.selects(c.Up(), api.ProblemFilter{Job: "shop"},
			"node-down m3 (not-placed shop, route-failing shop, data-unreachable data_shop)")
		c.selects(c.Up(), api.ProblemFilter{Job: "blog:pinned"}, "node-down m3 (not-placed blog:pinned)")
		c.selects(c.Up(), api.ProblemFilter{Job: "fine"})
		c.selects(c.Up(), api.ProblemFilter{Node: "m1"})

		o := &operator{Cluster: c}
		_, entry, _ := strings.Cut(o.cube("status").out, "m3: Node is down")
		_, entry, _ = strings.Cut(entry, "\n")
		entry, _, _ = strings.Cut(entry, "  Consequences:")
		if !strings.Contains(entry, "web.example.com is down") || !strings.Contains(entry, "'cube node recover m3'") {
			t.Fatalf("the list has %q", entry)
		}
		for _, line := range []string{"status shop", "node status", "node status m3"} {
			if out := o.cube(line).out; !strings.Contains(out, entry) || strings.Contains(out, "volume release") {
				t.Errorf("'cube %s' lacks %q, or has other advice:\n%s", line, entry, out)
			}
		}
		page, _, err := c.Up().JobSummaries(t.Context(), api.JobFilter{Status: api.FilterProblems}, api.Query{})
		if err != nil || page.Total != 2 || page.Jobs[0].Problem.Name != "m3" || page.Jobs[1].Problem.Name != "m3" {
			t.Errorf("the job list has %+v, %v", page, err)
		}

		viewer := c.withToken(c.Leader(), c.issued(c.Up().CreateToken(t.Context(),
			api.TokenRequest{Name: "viewer", Role: api.RoleViewer, Namespace: "blog"}, api.WriteMeta{})))
		_, _, err = viewer.Problems(t.Context(), api.ProblemFilter{Job: "shop"}, api.Query{})
		WantCode(t, err, api.CodeForbidden)
		for _, f := range []api.ProblemFilter{{Job: "blog:pinned"}, {Node: "m3"}, {Nodes: true}, {}} {
			list, _, err := viewer.Problems(t.Context(), f, api.Query{})
			text := fmt.Sprint(list)
			revealsShop := strings.Contains(text, "shop") || strings.Contains(text, "web.example.com")
			if err != nil || !strings.Contains(text, "Node is down") || revealsShop {
				t.Errorf("%+v: a viewer of another namespace gets %s, %v", f, text, err)
			}
		}
		_, _, err = c.Up().Problems(t.Context(), api.ProblemFilter{Job: "shop", Nodes: true}, api.Query{})
		WantCode(t, err, api.CodeInvalid)
	})
}

// Losing a connection changes nothing in the state, and the job's instances look as healthy as before.
func TestWatchOfAJobNoticesItsDisconnectedNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 1, map[string]string{"web": ""})
		time.Sleep(time.Minute)
		web := api.ProblemFilter{Job: "web"}
		_, meta, err := c.Up().Problems(t.Context(), web, api.Query{})
		WantCode(t, err, "")
		var crash sync.WaitGroup
		defer crash.Wait()
		crash.Go(func() {
			time.Sleep(time.Second)
			c.Clients[0].Crash()
		})
		for range 20 {
			list, _, err := c.Up().Problems(t.Context(), web, api.Query{Index: meta.Index})
			WantCode(t, err, "")
			if got := outline(list.Problems); len(got) > 0 {
				if !slices.Equal(got, []string{"node-disconnected n1"}) {
					t.Errorf("got %q", got)
				}
				return
			}
		}
		t.Error("the job has no problem")
	})
}

// In a large cluster, the status of a job that looks fine relies on the leader's latest pass.
func TestJobProblemsInALargeCluster(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 1, map[string]string{"fine": tiny})
		for batch := range 21 {
			var file strings.Builder
			for i := range 50 {
				file.WriteString(fakeTask(fmt.Sprintf("idle%d-%d", batch, i), "count = 0"))
			}
			c.Submit(file.String())
		}
		c.Submit(routedTask("web", 1, tiny))
		c.Submit(fakeTask("big", "resources { memory = 4000000 }"))
		time.Sleep(time.Minute)
		c.selects(c.Up(), api.ProblemFilter{Job: "fine"})
		c.selects(c.Up(), api.ProblemFilter{Job: "web"}, "no-edge web.example.com")
		c.selects(c.Up(), api.ProblemFilter{Job: "big"}, "not-placed big")
	})
}

func TestSiteThatIsDownComesFirst(t *testing.T) {
	withSite(t, 1, func(t *testing.T, s *site) {
		s.leave()
		s.Clients[0].Disk.Fill(99)
		time.Sleep(time.Minute)
		s.Eventually("the site is first", time.Minute, func(ctx context.Context) error {
			s.crashTask("web", "web")
			time.Sleep(time.Second)
			status, _, err := s.Up().ClusterStatus(ctx, api.Query{})
			if err != nil {
				return err
			}
			list := status.Problems
			isNodeError := func(p api.Problem) bool {
				return p.Object == api.ProblemNode && p.Severity == api.SeverityError
			}
			if !slices.ContainsFunc(list, isNodeError) ||
				!strings.HasPrefix(list[0].Headline(), "web: web.example.com is down (") {
				return fmt.Errorf("got %+v", list)
			}
			return nil
		})
	})
}

// killForMemory has the kernel kill the instances of a task.
func (c *Cluster) killForMemory(job, task string) {
	for row := range c.Leader().current.Load().Server().Replica.Snapshot().JobRows(job) {
		for _, a := range c.Clients {
			if row.Task == task {
				a.Engine.Kill(row.ID, driver.Exit{Code: 137, OOM: true})
			}
		}
	}
}

func TestOldProblemIsNotSentForANewCause(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := shopCluster(t, 3)
		c.killForMemory("shop", "db")
		time.Sleep(20 * time.Second)
		c.Clients[2].powerOff()
		time.Sleep(5 * time.Minute)
		got := chat.aboutProblems()
		if len(got) < 2 || !strings.Contains(got[0].Text, "out of memory") {
			t.Fatalf("got %q", got)
		}
		if text := got[1].Text; !strings.HasPrefix(text, "Error: Requests to web.example.com ") ||
			!strings.Contains(text, "\nCause: m3: Node is down") {
			t.Errorf("the first alarm is %q", text)
		}
		for _, m := range got[2:] {
			if m.State == "open" && m.Problems[0].ID == got[0].Problems[0].ID {
				t.Errorf("the old problem was sent again: %q", m)
			}
		}
	})
}

func TestFailedFirstDeploymentIsNotStarting(t *testing.T) {
	const deadline = `update {
	  healthy_deadline  = "1m"
	  progress_deadline = "2m"
	}`
	const release = `release { args = ["migrate"] }`
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 1, nil)
		c.Submit(fakeTask("alone", tiny, release, crashLoops))
		c.Submit(fmt.Sprintf("job \"shop\" {\n%s%s}", fakeTask("db", tiny),
			fakeTask("web", tiny, release, crashLoops, `depends_on "db" {}`)))
		c.Submit(fakeTask("slow", tiny, deadline, `config { start_delay = "1h" }`))
		time.Sleep(5 * time.Minute)
		for _, job := range []string{"alone", "shop", "slow"} {
			status, _, err := c.Up().Job(t.Context(), job, api.Query{})
			WantCode(t, err, "")
			if status.Deployment.Status != api.DeploymentFailed || status.Summary.Status != api.JobUpdateFailed {
				t.Errorf("%s is %s, and its deployment %s", job, status.Summary.Status, status.Deployment.Status)
			}
			c.hasProblem(c.Leader(), "error job "+job+" | First deployment failed")
		}
		c.Submit(fakeTask("alone", tiny))
		c.shows("alone", api.JobRunning, "", time.Minute)
	})
}
