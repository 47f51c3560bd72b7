package cubetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/test/memnet"
)

func fakeTask(name string, lines ...string) string {
	return fmt.Sprintf("task %q {\n driver = \"fake\"\n%s\n}\n", name, strings.Join(lines, "\n"))
}

func withConsequences(list []api.Problem) (all []api.Problem) {
	for _, p := range list {
		all = slices.Concat(all, []api.Problem{p}, p.Consequences)
	}
	return all
}

// problemsOf returns one line for each problem and consequence. It always succeeds, even without a leader.
func (c *Cluster) problemsOf(client *rest.Client) (lines []string) {
	c.t.Helper()
	status, _, err := client.ClusterStatus(c.t.Context(), api.Query{Stale: true})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, p := range withConsequences(status.Problems) {
		lines = append(lines, fmt.Sprintf("%s %s %s | %s | %s | %s", p.Severity, p.Object, p.Name, p.Summary, p.Reason,
			p.Hint))
	}
	return lines
}

// hasProblem waits for a problem whose line contains all the parts.
func (c *Cluster) hasProblem(on *Agent, parts ...string) {
	c.t.Helper()
	c.Eventually(fmt.Sprintf("a problem with %q", parts), 2*time.Minute, func(context.Context) error {
		lines := c.problemsOf(on.API())
		for _, line := range lines {
			if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
				return nil
			}
		}
		time.Sleep(time.Second)
		return fmt.Errorf("got:\n%s", strings.Join(lines, "\n"))
	})
}

// listsProblems waits for exactly these problems, such as "node-down n1 (not-placed db)".
func (c *Cluster) listsProblems(within time.Duration, want ...string) (list []api.Problem) {
	c.t.Helper()
	c.Eventually(fmt.Sprintf("the problems %q", want), within, func(ctx context.Context) error {
		status, _, err := c.Up().ClusterStatus(ctx, api.Query{})
		if err != nil {
			return err
		}
		list = status.Problems
		if got := outline(list); !slices.Equal(got, want) {
			time.Sleep(time.Second)
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
	return list
}

func outline(list []api.Problem) (lines []string) {
	for _, p := range list {
		line := p.Kind + " " + p.Name
		if len(p.Consequences) > 0 {
			line += " (" + strings.Join(outline(p.Consequences), ", ") + ")"
		}
		lines = append(lines, line)
	}
	return lines
}

func TestJobProblems(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 1)
		c.NodesReady(1, time.Minute)
		s, small := c.Leader(), "resources {\n cpu = 0.01\n memory = 16\n}"
		for _, name := range []string{"fine", "updated", "canary"} {
			c.Submit(fakeTask(name, small, "update { canary = 1 }"))
		}
		for range 90 {
			if got := c.problemsOf(s.API()); len(got) > 0 {
				t.Fatalf("a normal start caused %q", got)
			}
			time.Sleep(time.Second)
		}

		c.Submit(fakeTask("big", "resources {\n cpu = 900\n memory = 4000000\n}"))
		c.Submit(fakeTask("picky", small, "constraint {\n attribute = \"node.name\"\n value = \"gpu\"\n}"))
		c.Submit(fakeTask("crash", small, "config {\n run_for = \"2s\"\n exit_code = 3\n}"))
		c.Submit(fakeTask("hungry", small, "config {\n run_for = \"2s\"\n oom = true\n}"))
		c.Submit(fakeTask("broken", small, `config { start_error = "no such file" }`))
		c.Submit(fakeTask("slow", small, `config { start_delay = "10m" }`))
		c.Submit(fakeTask("routed", small, `port "http" {}`, `route "shop.test" {}`))
		c.Submit(fakeTask("updated", "resources { memory = 4000000 }"))
		c.Submit(fakeTask("canary", small, "update { canary = 1 }", `env { A = "b" }`))
		c.hasProblem(s, "error job big | 1 of 1 instance not placed | No node can run task big: not enough",
			"It would fit on n1 if the task requested at most", " CPU and ", " MiB of memory.")
		c.hasProblem(s, "error job picky", "if the task did not require constraint node.name = gpu")
		c.hasProblem(s, "error job crash | 1 of 1 instance crashing", "exit code 3", "'cube task logs crash'")
		c.hasProblem(s, "error job hungry | 1 of 1 instance out of memory", "limited to 16 MiB")
		c.hasProblem(s, "error job broken | 1 of 1 instance cannot start", "no such file")
		c.hasProblem(s, "warning job slow | 1 of 1 instance slow to start")
		c.hasProblem(s, "warning route shop.test", "cube node edge")
		c.hasProblem(s, "error job updated | Update to version 2 is stuck", "'cube task revert updated 1'")
		c.hasProblem(s, "warning job canary | Update to version 2 is waiting for promotion")
		for range 40 {
			got := c.problemsOf(s.API())
			text := strings.Join(got, "\n")
			if !strings.Contains(text, "job crash") || strings.Contains(text, "job fine") ||
				!slices.IsSortedFunc(got, func(a, b string) int { return strings.Compare(a[:1], b[:1]) }) {
				t.Fatalf("want a steady problem for the crash loop, and errors first, got:\n%s", text)
			}
			time.Sleep(time.Second)
		}

		viewer := c.withToken(s, c.issued(c.Up().CreateToken(t.Context(),
			api.TokenRequest{Name: "viewer", Role: api.RoleViewer, Namespace: "shop"}, api.WriteMeta{})))
		if got := c.problemsOf(viewer); len(got) > 0 {
			t.Errorf("a viewer of another namespace sees %q", got)
		}

		c.Submit(fakeTask("crash", small))
		for i := range 20 {
			c.Submit(fakeTask(fmt.Sprint("big", i), "resources { memory = 4000000 }"))
		}
		time.Sleep(2 * time.Minute)
		status, _, err := s.API().ClusterStatus(t.Context(), api.Query{})
		if err != nil || len(status.Problems) != api.MaxProblems || status.MoreProblems != 8 {
			t.Errorf("want 28 problems after fixing one, got %+v, %v", status, err)
		}
	})
}

func TestClusterProblems(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, time.Minute)
		leader := c.Leader()
		followers := slices.DeleteFunc(slices.Clone(c.Servers), func(a *Agent) bool { return a == leader })
		c.Clients[1].Crash()
		c.hasProblem(leader, "warning node n2 | Node is disconnected")
		c.hasProblem(leader, "error node n2 | Node is down", "'cube node recover n2'")

		c.Submit(two)
		c.Runs("web", 2, time.Minute)
		time.Sleep(time.Minute)
		if _, err := c.Up().DrainNode(t.Context(), "n1", api.DrainRequest{}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		c.hasProblem(leader, "warning node n1 | Drain is stuck", "web[")

		followers[0].Crash()
		c.hasProblem(leader, "warning server "+followers[0].Name, "cannot connect to 10.0.0.",
			"If another server fails")
		followers[1].Crash()
		c.hasProblem(leader, "error server  | The cluster has no leader", "requires 2 of 3 servers",
			"Not responding: "+followers[0].Name+", "+followers[1].Name+".")
	})
}

func TestStatusBlocks(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		client := c.Leader().API()
		time.Sleep(time.Minute)
		_, meta, _ := client.ClusterStatus(t.Context(), api.Query{})
		wait := func() (*api.ClusterStatus, time.Duration) {
			start := time.Now()
			status, _, err := client.ClusterStatus(t.Context(), api.Query{Index: meta.Index})
			if err != nil {
				t.Fatal(err)
			}
			return status, time.Since(start).Round(100 * time.Millisecond)
		}
		if _, took := wait(); took != 2*time.Second {
			t.Errorf("without a change, returned after %s", took)
		}
		time.AfterFunc(time.Second, func() {
			client.RegisterJobs(t.Context(), api.Submission{Source: fakeTask("web")}, api.WriteMeta{})
		})
		if status, took := wait(); took != time.Second || status.Jobs.Total != 1 {
			t.Errorf("returned %+v after %s", status.Jobs, took)
		}
		c.hasProblem(c.Servers[0], "error job web", "the cluster has no nodes", "'cube node invite'")
	})
}

func TestSearch(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 1)
		c.NodesReady(1, time.Minute)
		c.Submit(two)
		instance := c.Runs("web", 2, time.Minute)[1]
		c.Submit(fakeTask("cobweb", "count = 0", `port "http" {}`, `route "web.test" {}`))
		c.Submit(fakeTask("webshop", "count = 0", `namespace = "shop"`))
		c.Submit(jobOfTasks(fakeTask("mailer", "count = 0")))
		_, err := c.Up().SetSecret(t.Context(), "shop:password", []byte("hunter22"), api.WriteMeta{})
		c.Servers[0].check(err)
		for i := range 12 {
			c.Submit(fakeTask(fmt.Sprint("x", i), "count = 0"))
		}
		viewer := c.withToken(c.Leader(), c.issued(c.Up().CreateToken(t.Context(),
			api.TokenRequest{Name: "viewer", Role: api.RoleViewer, Namespace: "shop"}, api.WriteMeta{})))
		search := func(client *rest.Client, text string) string {
			results, _, err := client.Search(t.Context(), text, api.Query{})
			if err != nil {
				return string(api.CodeOf(err))
			}
			var names []string
			for _, r := range results {
				names = append(names, r.Name)
			}
			return strings.Join(names, " ")
		}
		for _, tc := range []struct{ text, all, shop string }{
			{" WEB", "web shop:webshop cobweb web.test", "shop:webshop"},
			{"web[", "web[0] web[1]", ""},
			{"web[1", "web[1]", ""},
			{instance.ID[:6], instance.Name, ""},
			{instance.NodeID[:6], "n1", "n1"},
			{"x", "x0 x1 x2 x3 x4 x5 x6 x7 x8 x9", ""},
			{"[/%", "", ""},
			{"http://web.test:8080/cart", "web.test", ""},
			{"mailer", "mailer", ""},
			{"password", "shop:password", ""}, // A viewer can't list secrets.
			{strings.Repeat("x", 300), "invalid", "invalid"},
		} {
			if all, shop := search(c.Up(), tc.text), search(viewer, tc.text); all != tc.all || shop != tc.shop {
				t.Errorf("%q: got %q and %q, want %q and %q", tc.text, all, shop, tc.all, tc.shop)
			}
		}
	})
}

func TestPinnedInstanceIsAConsequenceOfItsNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 4, map[string]string{"db": writesToVolume,
			"pinned": "constraint {\n attribute = \"node.name\"\n value = \"n1\"\n}"})
		c.Clients[0].Crash()
		c.hasProblem(c.Leader(), "error job pinned")
		c.listsProblems(time.Minute, "node-down n1 (not-placed db, not-placed pinned, data-unreachable data_db)")
	})
}
