package cubetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// The tests in this file check the contract between servers and clients.

// TestNoLogEntriesWhenIdle checks that load reports, polls, new sessions and unchanged registrations do not write to
// the log.
func TestNoLogEntriesWhenIdle(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 4)
		c.NodesReady(4, 30*time.Second)
		c.Submit(fmt.Sprintf(six, 8))
		c.Runs("web", 8, 10*time.Second)
		time.Sleep(30 * time.Second) // time for retention to clean up
		before := c.index()
		time.Sleep(10 * time.Minute)
		if after := c.index(); after != before {
			t.Errorf("the index of an idle cluster advanced from %d to %d", before, after)
		}
		leader := c.Leader()
		for _, s := range c.Servers {
			if s != leader { // its clients connect to other servers
				s.Crash()
				time.Sleep(20 * time.Second)
				s.Return()
				time.Sleep(time.Minute)
			}
		}
		const problemEntries = 2 * 2 // the start and the end of each server's absence
		if after := c.index(); after != before+problemEntries {
			t.Errorf("new sessions moved the index from %d to %d", before, after)
		}
	})
}

// index returns the last index of the leader.
func (c *Cluster) index() uint64 {
	c.t.Helper()
	h, err := c.Leader().API().Health(context.Background())
	if err != nil {
		c.t.Fatal(err)
	}
	return h.Index
}

// TestMassNodeLoss checks that nothing is replaced for two minutes if more than half of the nodes are lost at the same
// time. Nodes that reconnect in time keep their instances; the others are replaced.
func TestMassNodeLoss(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 4)
		c.NodesReady(4, 30*time.Second)
		c.Submit(fmt.Sprintf(six, 8))
		before := c.Runs("web", 8, 10*time.Second)
		cut := func() {
			c.Net.Partition([]string{c.Clients[0].IP, c.Clients[1].IP, c.Clients[2].IP})
		}
		cut()
		time.Sleep(110 * time.Second)
		c.Net.Heal()
		c.Net.Partition([]string{c.Clients[0].IP}) // one node takes a little longer to return
		time.Sleep(10 * time.Second)
		c.Net.Heal()
		c.NodesReady(4, 30*time.Second)
		c.same("after a network outage of two minutes", before)

		time.Sleep(time.Minute)
		cut()
		c.Eventually("all instances run on the remaining node", 4*time.Minute, func(ctx context.Context) error {
			if n := c.Clients[3].Instances(); n != 8 {
				return fmt.Errorf("%d do", n)
			}
			return nil
		})
		c.Net.Heal()
		c.NodesReady(4, time.Minute)
		c.Runs("web", 8, 10*time.Second)
		c.Eventually("the replaced instances are gone", 30*time.Second,
			func(ctx context.Context) error { return c.checkOwnership(ctx) })
	})
}

// TestPortTaken occupies a static port outside of Cube. The scheduler must avoid the port for a while and report the
// reason. It must use the port soon after it is free, even if nothing else happens.
func TestPortTaken(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		c.Clients[0].Engine.TakePort(8080, true)
		c.Submit(`task "web" {
  driver = "fake"
  count  = 2
  port "http" { static = 8080 }
}`)
		c.Runs("web", 1, 10*time.Second)
		c.Eventually("the reason is reported", 5*time.Second, func(ctx context.Context) error {
			s, _, err := c.Up().Job(ctx, "web", api.Query{})
			if err != nil {
				return err
			}
			if e := s.Evaluation; e == nil || e.Status != api.EvalBlocked ||
				!strings.Contains(fmt.Sprint(e.Explanations), "8080") {
				return fmt.Errorf("%+v", e)
			}
			return nil
		})
		time.Sleep(time.Minute)
		c.Runs("web", 1, 0)
		c.Clients[0].Engine.TakePort(8080, false)
		c.Runs("web", 2, 90*time.Second)
	})
}

// TestRollingUpdate checks that a default update never reduces the number of running instances.
func TestRollingUpdate(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		const web = `task "web" {
  driver = "fake"
  count  = 4
  env    = { VERSION = "%d" }
  config { start_delay = "500ms" }
}`
		c.Submit(fmt.Sprintf(web, 1))
		before := c.Runs("web", 4, 10*time.Second)
		c.Submit(fmt.Sprintf(web, 2))
		least := 4
		c.Eventually("all instances have the new version", time.Minute, func(ctx context.Context) error {
			least = min(least, c.Clients[0].Instances()+c.Clients[1].Instances())
			now, _, err := c.Up().JobAllocations(ctx, "web", api.Query{})
			if err != nil {
				return err
			}
			fresh := 0
			for _, a := range now {
				if a.JobVersion != before[0].JobVersion && a.Phase == api.PhaseRunning {
					fresh++
				}
			}
			if fresh != 4 {
				return errors.New("not yet")
			}
			return nil
		})
		if least != 4 {
			t.Errorf("only %d of 4 instances were running", least)
		}
		c.Runs("web", 4, time.Minute)
	})
}

// TestSessionsRebalance checks that a restarted server gradually gets some of its sessions back, without affecting
// nodes or instances.
func TestSessionsRebalance(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 9)
		c.NodesReady(9, 30*time.Second)
		c.Submit(fmt.Sprintf(six, 9))
		before := c.Runs("web", 9, 10*time.Second)
		s := c.Servers[0]
		s.Crash()
		time.Sleep(20 * time.Second)
		s.Return()
		time.Sleep(20 * time.Second)
		if n := c.sessions(s); n != 0 {
			t.Logf("%d nodes connected to it at once", n)
		}
		// Every five to ten minutes, each node randomly decides whether to switch servers and which one to use.
		c.Eventually("it has sessions again", 4*time.Hour, func(context.Context) error {
			time.Sleep(15 * time.Minute)
			if c.sessions(s) == 0 {
				return errors.New("it has none")
			}
			return nil
		})
		c.same("after the sessions have moved", before)
	})
}

// sessions returns the number of nodes that are connected to a server.
func (c *Cluster) sessions(s *Agent) int {
	c.t.Helper()
	body, err := s.API().Download(c.t.Context(), "/v1/metrics")
	if err != nil {
		c.t.Fatal(err)
	}
	defer body.Close()
	b, err := io.ReadAll(body)
	if err != nil {
		c.t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(b), "\ncube_server_sessions ")
	var n int
	if _, err := fmt.Sscan(rest, &n); err != nil {
		c.t.Fatalf("no session count in the metrics: %v\n%s", err, b)
	}
	return n
}
