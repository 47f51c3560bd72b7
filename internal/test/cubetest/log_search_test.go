package cubetest

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/client"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// search returns the lines as "NODE TEXT", and all notices as one text.
func (c *Cluster) search(job string, q api.LogSearch) (lines []string, notices string) {
	c.t.Helper()
	entries, err := c.Up().SearchLogs(c.t.Context(), job, q)
	if err != nil {
		c.t.Fatal(err)
	}
	for e := range entries {
		if e.Notice != "" {
			notices += e.Notice + ": " + e.Message + "\n"
		} else {
			lines = append(lines, e.Node+" "+e.Text)
		}
	}
	return lines, notices
}

func (c *Cluster) finds(job, notice string, want ...string) {
	c.t.Helper()
	lines, notices := c.search(job, api.LogSearch{Grep: "^out"})
	if !slices.Equal(lines, want) || !strings.Contains(notices, notice) || (notice == "" && notices != "") {
		c.t.Errorf("got %q and %q, want %q and %q", lines, notices, want, notice)
	}
}

func (c *Cluster) succeeds(_ any, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (a *Agent) storedLogs() []string {
	files, _ := filepath.Glob(filepath.Join(a.DataDir(), "client/logs/*/*.zst"))
	return files
}

func TestLogSearchAcrossNodes(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c, ctx := New(t, 3, 2), t.Context()
		c.NodesReady(2, time.Minute)
		web := fakeTask("web", "config { lines = 1 }")
		c.Submit(web)
		first, second := c.Clients[0], c.Clients[1]
		if c.Runs("web", 1, time.Minute)[0].NodeName != first.Name {
			first, second = second, first
		}
		time.Sleep(30 * time.Second)
		c.succeeds(c.Up().DrainNode(ctx, first.Name, api.DrainRequest{}, api.WriteMeta{}))
		time.Sleep(time.Minute)
		first.Crash()
		time.Sleep(time.Minute)
		c.finds("web", "failed: no answer from node "+first.Name, second.Name+" out 1")
		first.Return()
		time.Sleep(time.Minute)
		c.finds("web", "", first.Name+" out 1", second.Name+" out 1")

		for _, outsider := range []*rest.Client{c.ViewerOf("shop"), c.WithRole(api.RoleCI, api.DefaultNamespace)} {
			_, logsErr := outsider.SearchLogs(ctx, "web", api.LogSearch{})
			_, pathsErr := outsider.JobPaths(ctx, "web")
			if api.CodeOf(logsErr) != api.CodeForbidden || api.CodeOf(pathsErr) != api.CodeForbidden {
				t.Errorf("without the right to read logs: %v, %v", logsErr, pathsErr)
			}
		}

		first.Crash()
		c.succeeds(c.Up().StopJob(ctx, "web", api.StopRequest{}, api.WriteMeta{}))
		time.Sleep(30 * time.Second)
		c.succeeds(nil, c.Up().PurgeJob(ctx, "web", api.WriteMeta{}))
		c.Submit(web)
		c.Runs("web", 1, time.Minute)
		first.Return()
		time.Sleep(30 * time.Second)
		if len(first.storedLogs()) != 1 {
			t.Error("the old file is gone too early to show that searches ignore it")
		}
		c.finds("web", "", second.Name+" out 1")
		time.Sleep(2 * time.Minute)
		if left := append(first.storedLogs(), second.storedLogs()...); len(left) > 0 {
			t.Errorf("the purged job has left %q", left)
		}
	})
}

func TestLogSearchOfFrequentJob(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 1)
		c.NodesReady(1, time.Minute)
		node := c.Clients[0]
		const batch = "type = \"batch\"\n config {\n lines = 1\n run_for = \"1s\"\n}"
		c.Submit(fakeTask("nightly", batch) + fakeTask("tick", batch, `periodic { crons = ["@yearly"] }`))
		for range 50 {
			time.Sleep(2 * time.Second)
			c.succeeds(c.Up().DispatchJob(t.Context(), "tick", api.DispatchRequest{}, api.WriteMeta{}))
		}
		time.Sleep(2 * time.Minute)
		c.finds("tick", "", slices.Repeat([]string{node.Name + " out 1"}, 50)...)
		nightly, _, err := c.Up().Job(t.Context(), "nightly", api.Query{})
		c.succeeds(nil, err)
		log, err := c.Up().Logs(t.Context(), nightly.Allocations[0].ID, api.LogRequest{Tail: -1})
		c.succeeds(nil, err)
		log.Close()

		node.RestartWith(func(cfg *client.Config) { cfg.LogLimits.Age = time.Minute })
		time.Sleep(2 * time.Minute)
		c.finds("tick", "were deleted after 1m")
		if _, notices := c.search("tick", api.LogSearch{Since: time.Now().Add(-time.Minute)}); notices != "" {
			t.Errorf("nothing is missing of the last minute, but: %s", notices)
		}
	})
}
