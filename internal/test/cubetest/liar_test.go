package cubetest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// TestLyingNode checks that a node's lies hurt no other node, and that users can still read everything.
func TestLyingNode(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 3)
		c.NodesReady(3, time.Minute)
		c.Submit(fakeTask("web", "count = 3"))
		before := c.Runs("web", 3, time.Minute)
		liar := c.AddLiar()
		liar.Driver = "fake"
		c.Submit(fakeTask("prey", "count = 4", "constraint {\n attribute = \"node.name\"\n value = \"liar\"\n}"))
		r := rand.New(rand.NewPCG(1, 1))
		for round := range 30 {
			liar.Lie(r)
			if round%10 == 0 {
				time.Sleep(time.Minute) // long enough for its server's other nodes to be marked as down
			}
			c.readEverything()
			n, _, err := c.Up().Node(t.Context(), liar.ID, api.Query{})
			if err == nil && (n.Name != LiarName || n.Address != liarIP) {
				t.Fatalf("round %d: the liar has become %s at %s", round, n.Name, n.Address)
			}
		}
		prey, _, err := c.Up().JobAllocations(t.Context(), "prey", api.Query{})
		if !slices.ContainsFunc(prey, func(a *api.Allocation) bool { return a.Restarts > 0 }) {
			t.Errorf("no forged status was accepted: %v", err)
		}
		liar.Remove()
		c.NodesReady(3, 0)
		if !slices.EqualFunc(before, c.Runs("web", 3, 0), func(a, b *api.Allocation) bool { return a.ID == b.ID }) {
			t.Error("instances on honest nodes were replaced")
		}
	})
}

func (c *Cluster) readEverything() {
	c.t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: c.Leader().dialAPI}}
	for _, path := range []string{"nodes", "jobs/prey", "jobs/prey/allocations", "jobs/prey/timeline", "usage?job=prey",
		"status", "operator/doctor", "metrics", "jobs/prey/charts", "jobs/prey/paths"} {
		resp, err := client.Get("http://localhost/v1/" + path)
		if err != nil {
			c.t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		codes := bytes.Contains(body, []byte(`\u001b`)) || bytes.ContainsAny(body, "\x1b\u009b")
		if err != nil || resp.StatusCode != http.StatusOK || codes {
			c.t.Fatalf("%s: %s, %v, control codes: %t: %.1000q", path, resp.Status, err, codes, body)
		}
	}
}

// TestRenameNode checks that only an operator changes a node's name.
func TestRenameNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 2)
		c.NodesReady(2, time.Minute)
		n2 := c.Clients[1]
		n2.Crash()
		n2.cfg.Name = "db"
		n2.Return()
		c.Eventually("n2 keeps its name and says so", time.Minute, func(ctx context.Context) error {
			n, _, err := c.Up().Node(ctx, "n2", api.Query{})
			if err == nil && !strings.Contains(fmt.Sprint(n.Problems), "uses the name db") {
				return fmt.Errorf("its problems are %q", n.Problems)
			}
			return err
		})
		rename := func(name string) (*api.NodeView, error) {
			return c.Up().RenameNode(t.Context(), "n2", api.NodeRename{Name: name}, api.WriteMeta{})
		}
		if _, err := rename("n1"); api.CodeOf(err) != api.CodeConflict {
			t.Errorf("taking the name of n1: %v", err)
		}
		if n, err := rename("db"); err != nil || n.Name != "db" || n.AgentName != "" {
			t.Fatalf("got %+v, %v", n, err)
		}
		n2.Crash()
		c.NodesReady(1, time.Minute)
		n2.Return()
		c.NodesReady(2, time.Minute)
		if _, _, err := c.Up().Node(t.Context(), "db", api.Query{}); err != nil {
			t.Errorf("after a restart: %v", err)
		}
	})
}
