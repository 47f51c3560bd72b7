package cubetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const six = `
task "web" {
  driver = "fake"
  count  = %d
  spread {
    attribute = "node.name"
    weight    = 100
  }
}
`

// TestMachineFailure is the virtual-time version of a test in internal/test/e2e. Here, the test can also cut the
// network instead of killing the process.
func TestMachineFailure(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 3)
		c.NodesReady(3, 30*time.Second)
		c.Submit(fmt.Sprintf(six, 6))
		before := c.Runs("web", 6, 10*time.Second)
		if nodes := nodesOf(before); len(nodes) != 3 {
			t.Errorf("six instances with spread run on %v", nodes)
		}

		c.Leader().Crash()
		took := c.Eventually("a write after the crash of the leader", 3*time.Second, func(ctx context.Context) error {
			_, err := c.Up().SetNodeEligibility(ctx, before[0].NodeID,
				api.EligibilityRequest{Eligible: true}, api.WriteMeta{})
			return err
		})
		t.Logf("the next write was accepted after %s", took)
		c.same("after the crash of the leader", before)
		for _, s := range c.Servers {
			if !s.Running() {
				s.Return()
			}
		}

		n := c.Clients[0]
		n.Crash()
		n.Return()
		c.NodesReady(3, 30*time.Second)
		c.same("after the restart of a client", before)

		n.Crash()
		c.Eventually("the instances of the crashed client are replaced", 15*time.Second,
			func(ctx context.Context) error {
				now, _, err := c.Up().JobAllocations(ctx, "web", api.Query{})
				if err != nil {
					return err
				}
				running := 0
				for _, a := range now {
					if a.Phase == api.PhaseRunning && a.NodeName != n.Name {
						running++
					}
				}
				if running != 6 {
					return fmt.Errorf("%d are running", running)
				}
				return nil
			})
		n.Return()
		c.NodesReady(3, 30*time.Second)
		c.Eventually("the old instances on the client are stopped", 10*time.Second, func(context.Context) error {
			if r := n.Instances(); r != 0 {
				return fmt.Errorf("%d instances are still running there", r)
			}
			return nil
		})
		c.Runs("web", 6, 5*time.Second)
	})
}

// TestAllServersDown stops all servers for ten minutes. The instances must keep running.
func TestAllServersDown(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		c.Submit(fmt.Sprintf(six, 4))
		before := c.Runs("web", 4, 10*time.Second)
		for _, s := range c.Servers {
			s.Crash()
		}
		time.Sleep(10 * time.Minute)
		if r := c.Clients[0].Instances() + c.Clients[1].Instances(); r != 4 {
			t.Errorf("%d instances are running without servers, want 4", r)
		}
		for _, s := range c.Servers {
			s.Return()
		}
		c.Leader()
		c.NodesReady(2, time.Minute)
		c.same("after ten minutes without servers", before)
		c.Submit(fmt.Sprintf(six, 5))
		c.Runs("web", 5, 10*time.Second)
	})
}

// TestPartitions isolates the leader and then a client. There must be a single leader that answers consistent reads,
// and the right number of instances must be running at the end.
func TestPartitions(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 3)
		c.NodesReady(3, 30*time.Second)
		c.Submit(fmt.Sprintf(six, 6))
		c.Runs("web", 6, 10*time.Second)

		old := c.Leader()
		var others []string
		for _, a := range append(append([]*Agent(nil), c.Servers...), c.Clients...) {
			if a != old {
				others = append(others, a.IP)
			}
		}
		c.Net.Partition([]string{old.IP}, others)
		var other *Agent
		c.Eventually("the majority elects another leader", 10*time.Second, func(ctx context.Context) error {
			for _, s := range c.Servers {
				if h, err := s.API().Health(ctx); s != old && err == nil && h.Leading {
					other = s
					return nil
				}
			}
			return errors.New("not yet")
		})
		if _, _, err := old.API().ListJobs(context.Background(), api.Query{}); err == nil {
			t.Error("the isolated leader served a consistent read")
		}
		if _, _, err := old.API().ListJobs(context.Background(), api.Query{Stale: true}); err != nil {
			t.Errorf("the isolated leader rejected a stale read: %v", err)
		}
		c.Eventually("the majority accepts writes", 10*time.Second, func(ctx context.Context) error {
			_, err := other.API().RegisterJobs(ctx, api.Submission{Source: fmt.Sprintf(six, 7)}, api.WriteMeta{})
			return err
		})
		c.Net.Heal()
		c.Runs("web", 7, 30*time.Second)

		cut := c.Clients[2]
		c.Net.Partition([]string{cut.IP}, without(c.ips(), cut.IP))
		c.Eventually("the instances of the isolated client are replaced", time.Minute, func(ctx context.Context) error {
			nodes, _, err := c.Up().ListNodes(ctx, api.Query{})
			if err != nil {
				return err
			}
			for _, n := range nodes {
				if n.Name == cut.Name && n.Status == api.NodeDown {
					return nil
				}
			}
			return errors.New("not down yet")
		})
		c.Runs("web", 7, 10*time.Second)
		c.Net.Heal()
		c.NodesReady(3, 2*time.Minute)
		c.Eventually("there are no extra instances", time.Minute, func(context.Context) error {
			total := 0
			for _, n := range c.Clients {
				total += n.Instances()
			}
			if total != 7 {
				return fmt.Errorf("%d are running", total)
			}
			return nil
		})
	})
}

// TestWipedServer deletes the data of a server. It must come back as a new server and replace the old one.
func TestWipedServer(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 1)
		c.NodesReady(1, 30*time.Second)
		leader := c.Leader()
		i := slices.IndexFunc(c.Servers, func(s *Agent) bool { return s != leader })
		s := c.Servers[i]
		s.Crash()
		s.Wipe()
		s.Return()
		c.Eventually("there are three voters again", 2*time.Minute, func(ctx context.Context) error {
			peers, err := c.Leader().API().RaftPeers(ctx)
			if err != nil {
				return err
			}
			for _, s := range c.Servers {
				if !slices.ContainsFunc(peers, func(p api.RaftPeer) bool { return p.ID == s.ServerID() && p.Voter }) {
					return fmt.Errorf("%s (%s) is not a voter: %+v", s.Name, s.ServerID(), peers)
				}
			}
			if len(peers) != 3 {
				return fmt.Errorf("%d peers: %+v", len(peers), peers)
			}
			return nil
		})
		c.Submit(fmt.Sprintf(six, 1))
		c.Runs("web", 1, 10*time.Second)
	})
}

// same fails the test unless the given allocations are still the ones that are running.
func (c *Cluster) same(when string, before []*api.Allocation) {
	c.t.Helper()
	now := c.Runs("web", len(before), 20*time.Second)
	if got, want := idsOf(now), idsOf(before); !slices.Equal(got, want) {
		c.t.Errorf("%s: running %v, want %v", when, got, want)
	}
}

func idsOf(allocs []*api.Allocation) []string {
	var ids []string
	for _, a := range allocs {
		ids = append(ids, fmt.Sprintf("%s/%d", a.ID, a.Restarts))
	}
	slices.Sort(ids)
	return ids
}

func nodesOf(allocs []*api.Allocation) []string {
	var nodes []string
	for _, a := range allocs {
		if !slices.Contains(nodes, a.NodeName) {
			nodes = append(nodes, a.NodeName)
		}
	}
	return nodes
}

func (c *Cluster) ips() []string {
	var ips []string
	for _, a := range append(append([]*Agent(nil), c.Servers...), c.Clients...) {
		ips = append(ips, a.IP)
	}
	return ips
}

func without(all []string, one string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return s == one })
}
