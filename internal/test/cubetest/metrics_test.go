package cubetest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"cube/api"
	"cube/api/rest"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// scraped holds the values of all targets. A key is the target's name, a space and the series.
type scraped map[string]float64

func download(ctx context.Context, client *rest.Client, path string) ([]byte, error) {
	body, err := client.Download(ctx, path)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

// scrape discovers and scrapes all targets like Prometheus, which also adds the series "up".
func (c *Cluster) scrape(client *rest.Client) scraped {
	c.t.Helper()
	var groups []struct{ Labels map[string]string }
	text, err := download(c.t.Context(), client, "/v1/metrics/targets")
	if err != nil || json.Unmarshal(text, &groups) != nil {
		c.t.Fatalf("targets: %s, %v", text, err)
	}
	out := scraped{}
	for _, g := range groups {
		query := url.Values{}
		for label, value := range g.Labels {
			if name, ok := strings.CutPrefix(label, "__param_"); ok {
				query.Set(name, value)
			}
		}
		target := g.Labels["instance"] + " "
		out[target+"up"] = 0
		text, err := download(c.t.Context(), client, g.Labels["__metrics_path__"]+"?"+query.Encode())
		if err != nil {
			continue
		}
		out[target+"up"] = 1
		for line := range strings.Lines(string(text)) {
			if line[0] == '#' {
				continue
			}
			at := strings.LastIndexByte(line, ' ')
			key := target + line[:at]
			_, duplicate := out[key]
			out[key], err = strconv.ParseFloat(strings.TrimSpace(line[at:]), 64)
			if err != nil || duplicate {
				c.t.Fatalf("%sreturned an invalid or duplicate series: %s", target, line)
			}
		}
	}
	return out
}

// matching returns the sorted series that contain all the given parts.
func (s scraped) matching(parts ...string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(series string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(series, part) })
	})
}

// reports waits until the series that contain each key add up to its value.
func (c *Cluster) reports(client *rest.Client, want map[string]float64) {
	c.t.Helper()
	c.Eventually("the expected metrics", 2*time.Minute, func(context.Context) error {
		s := c.scrape(client)
		for part, value := range want {
			sum, found := 0.0, s.matching(part)
			for _, series := range found {
				sum += s[series]
			}
			if len(found) == 0 || sum != value {
				return fmt.Errorf("the %d series of %s add up to %v, want %v", len(found), part, sum, value)
			}
		}
		return nil
	})
}

func series(metric, job, task string) string {
	namespace, name := api.SplitName(job)
	return fmt.Sprintf(`cube_%s{namespace=%q,job_name=%q,task=%q,`, metric, namespace, name, task)
}

const measuredTask = `
job "web" {
  scheduler = "spread"
  task "web" {
    driver = "fake"
    count  = %d
    env    = { ROUND = "%d" }
    config {
      use_cpu    = 10
      use_memory = 7
    }
    resources {
      cpu    = 0.002
      memory = 8
    }
    update { max_parallel = %d }
  }
}
`

// withoutNodes returns the sorted series, without the targets of the instances' series. A new instance may run on a
// different node than the one that it replaces.
func (s scraped) withoutNodes() []string {
	all := s.matching()
	for i, series := range all {
		if _, name, _ := strings.Cut(series, " "); strings.HasPrefix(name, "cube_instance_") {
			all[i] = name
		}
	}
	slices.Sort(all)
	return all
}

func TestReplacingInstancesAddsNoSeries(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		nodes, count := tier.Size(1, 20), tier.Size(20, 5000)
		c := New(t, 1, nodes)
		c.NodesReady(nodes, time.Minute)
		client := c.Up()
		seen := map[string]bool{}
		var first []string
		for round := range 4 {
			c.Submit(fmt.Sprintf(measuredTask, count, round, count/2))
			time.Sleep(2 * time.Minute)
			for _, a := range c.Runs("web", count, time.Minute) {
				if seen[a.ID] {
					t.Fatalf("round %d did not replace %s", round, a.Name)
				}
				seen[a.ID] = true
			}
			c.reports(client, map[string]float64{
				series("task_instances_healthy", "web", "web"):         float64(count),
				series("instance_memory_bytes", "web", "web"):          float64(count * 7 << 20),
				series("instance_memory_reserved_bytes", "web", "web"): float64(count * 8 << 20),
				"cube_reserved_memory_bytes":                           float64(count * 8 << 20),
			})
			now := c.scrape(client)
			t.Logf("round %d: %d series", round, len(now))
			if round == 0 {
				first = now.withoutNodes()
			}
			if got := now.withoutNodes(); !slices.Equal(first, got) {
				t.Fatalf("round %d changed the series:\n%s", round, cmp.Diff(first, got))
			}
			// Each round adds two minutes at 0.01 cores, but a counter starts over if its slot moves to another node.
			atLeast := tier.Size(round+1, 1)
			for _, cpu := range now.matching("cube_instance_cpu_seconds_total") {
				if now[cpu] < float64(atLeast) {
					t.Fatalf("round %d: %s is %v", round, cpu, now[cpu])
				}
			}
		}
		if _, err := client.StopJob(t.Context(), "web", api.StopRequest{}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if left := c.scrape(client).matching("job_name"); len(left) > 0 {
			t.Errorf("a stopped job still has series: %v", left)
		}
	})
}

const measuredJobs = `
job "pair" {
  task "fits" {
    driver = "fake"
    count  = 2
  }
  task "huge" {
    driver = "fake"
    count  = 3
    resources { memory = "4096GiB" }
  }
}

job "agents" {
  type = "system"
  task "a" { driver = "fake" }
  task "b" { driver = "fake" }
}

job "steps" {
  type = "batch"
  task "quick" {
    driver = "fake"
    count  = 2
    config { run_for = "1s" }
  }
  task "slow" { driver = "fake" }
}

job "resize" {
  type = "batch"
  parameterized {}
  task "work" { driver = "fake" }
}

job "crash" {
  task "crash" {
    driver = "fake"
    config {
      run_for   = "5s"
      exit_code = 1
    }
  }
}
`

func TestMetricsCountTasks(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 2)
		c.NodesReady(2, time.Minute)
		c.Submit(measuredJobs)
		client := c.Up()
		for range 3 {
			if _, err := client.DispatchJob(t.Context(), "resize", api.DispatchRequest{}, api.WriteMeta{}); err != nil {
				t.Fatal(err)
			}
		}
		c.reports(client, map[string]float64{series("instance_restarts_total", "crash", "crash"): 1})
		want := map[string]float64{`cube_nodes{status="ready"}`: 2, "cube_nodes{": 2}
		for _, task := range []struct {
			job, name       string
			wanted, healthy float64
		}{
			{"pair", "fits", 2, 2}, {"pair", "huge", 3, 0}, {"agents", "a", 2, 2}, {"agents", "b", 2, 2},
			{"steps", "quick", 0, 0}, {"steps", "slow", 1, 1}, {"resize", "work", 3, 3},
		} {
			want[series("task_instances_wanted", task.job, task.name)] = task.wanted
			want[series("task_instances_healthy", task.job, task.name)] = task.healthy
		}
		c.reports(client, want)
		s := c.scrape(client)
		if named := s.matching(`job_name="resize-`); len(named) > 0 || len(s.matching("_instance_", `"resize"`)) == 0 {
			t.Errorf("launched jobs are not counted under their parent: %v", s.matching("resize"))
		}
	})
}

func TestAttackMetricsOfOtherNamespaces(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, time.Minute)
		for _, namespace := range []string{"shop", "hidden"} {
			submission := api.Submission{Source: two, FileName: "web.hcl", Namespace: namespace}
			if _, err := c.Up().RegisterJobs(t.Context(), submission, api.WriteMeta{}); err != nil {
				t.Fatal(err)
			}
			c.Runs(namespace+":web", 2, time.Minute)
		}
		viewer := func(name, namespace string) string {
			return c.issued(c.Up().CreateToken(t.Context(),
				api.TokenRequest{Name: name, Role: api.RoleViewer, Namespace: namespace}, api.WriteMeta{}))
		}
		limited, unlimited := viewer("limited", "shop"), viewer("unlimited", api.AllNamespaces)
		time.Sleep(5 * time.Second)
		for _, server := range c.Servers {
			all, own := c.scrape(c.withToken(server, unlimited)), c.scrape(c.withToken(server, limited))
			// One job series and two task series from the leader, and five series for each of the two instances.
			if len(all.matching("hidden")) != 13 || len(own.matching("shop")) != 13 {
				t.Errorf("through %s: series are missing: %v, %v", server.Name, all.matching("hidden"),
					own.matching("shop"))
			}
			if leaked := append(own.matching("hidden"), own.matching("cube_http_")...); len(leaked) > 0 {
				t.Errorf("through %s: a viewer of one namespace sees %v", server.Name, leaked)
			}
			for _, node := range c.Clients {
				text, err := download(t.Context(), c.withToken(server, limited),
					"/v1/metrics?namespace=&namespace=hidden&node="+node.Name)
				if err != nil || strings.Contains(string(text), "hidden") {
					t.Errorf("through %s, asking for another namespace: %v\n%s", server.Name, err, text)
				}
			}
		}
	})
}

// TestMetricsAreNegotiatedOnEveryHop asks each server for the metrics of each agent, as Prometheus does.
func TestMetricsAreNegotiatedOnEveryHop(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, time.Minute)
		for _, entry := range c.Servers {
			client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: entry.dialAPI}}
			for _, target := range []string{"server=" + c.Leader().Name, "node=n1", "node=n2"} {
				r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://cube/v1/metrics?"+target, nil)
				r.Header.Set("Accept", "application/openmetrics-text;version=1.0.0")
				resp, err := client.Do(r) // The transport asks for gzip.
				if err != nil {
					t.Fatal(err)
				}
				text, err := io.ReadAll(resp.Body)
				resp.Body.Close()
				if err != nil || !resp.Uncompressed || !strings.HasSuffix(string(text), "# EOF\n") ||
					!strings.HasPrefix(resp.Header.Get("Content-Type"), "application/openmetrics-text") {
					t.Errorf("%s through %s: %v, %+v\n%.200s", target, entry.Name, err, resp, text)
				}
			}
		}
	})
}

func TestMetricsDuringFailures(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, time.Minute)
		leader, entry := c.Leader(), c.follower()
		client := c.withToken(entry, c.serviceToken("prometheus", 0))
		c.reports(client, map[string]float64{" up": 5, leader.Name + " cube_server_leading": 1,
			"cube_server_leading": 1, `cube_nodes{status="ready"}`: 2, "cube_node_loss_tolerated": 1})
		for path, want := range map[string]api.Code{
			"/v1/metrics?server=nope": api.CodeNotFound, "/v1/metrics?server=": api.CodeNotFound,
			"/v1/metrics?server=s1&node=n1": api.CodeInvalid, "/v1/jobs/nope": api.CodeNotFound,
			"/v1/nope": api.CodeNotFound, "/v1/nope/2": api.CodeNotFound,
		} {
			if _, err := download(t.Context(), client, path); api.CodeOf(err) != want {
				t.Errorf("%s: got %v, want %s", path, err, want)
			}
		}
		// The leader answered these requests, but only the first server counts them.
		c.reports(client, map[string]float64{
			`cube_http_requests_total{code="404",route="GET /v1/jobs/{name}"}`:   1,
			`cube_http_request_duration_seconds_bucket{route="other",le="+Inf"}`: 2,
			entry.Name + ` cube_http_requests_total{code="404",route="other"}`:   2,
		})

		c.Clients[0].Crash()
		c.reports(client, map[string]float64{c.Clients[0].Name + " up": 0, " up": 4, `cube_nodes{status="down"}`: 1})
		if _, err := client.RemoveNode(t.Context(), c.Clients[0].Name, api.NodeRemoval{}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if left := c.scrape(client).matching(c.Clients[0].Name + " "); len(left) > 0 {
			t.Errorf("a removed node still has series: %v", left)
		}

		for _, s := range c.Servers {
			if s != entry {
				s.Crash()
			}
		}
		c.reports(client, map[string]float64{" up": 1, entry.Name + " cube_server_leader_known": 0})
		for _, s := range c.Servers {
			if s != entry {
				s.Return()
			}
		}
		c.reports(client, map[string]float64{" up": 4})
	})
}
