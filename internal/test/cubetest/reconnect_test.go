package cubetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// TestQuickReconnect restarts an agent before, while and after the servers notice that its session is lost. The network
// either resets its connections or drops everything. No instance may be restarted.
func TestQuickReconnect(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		c.Submit(fmt.Sprintf(six, 4))
		before, n := c.Runs("web", 4, 10*time.Second), c.Clients[0]
		for _, how := range []memnet.Death{memnet.Reset, memnet.Blackhole} {
			for _, away := range []time.Duration{0, time.Second, 2900 * time.Millisecond, 4500 * time.Millisecond} {
				c.Net.Crash(n.IP, how)
				_ = n.Stop() // errors are expected while disconnected
				time.Sleep(away)
				n.Return()
				c.NodesReady(2, 10*time.Second)
				c.same(fmt.Sprintf("after a disconnect of %s (%d)", away, how), before)
			}
		}
	})
}

// TestIsolatedServer disconnects each server from the others. It must tell its clients, and they must connect to
// another server. The nodes stay ready, however long it takes.
func TestIsolatedServer(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 4)
		c.NodesReady(4, 30*time.Second)
		c.Submit(fmt.Sprintf(six, 8))
		before := c.Runs("web", 8, 10*time.Second)
		for _, s := range c.Servers {
			for _, other := range c.Servers {
				if other != s {
					c.Net.Cut(s.IP, other.IP)
					c.Net.Cut(other.IP, s.IP)
				}
			}
			time.Sleep(time.Minute) // twice the node-down timeout
			for _, n := range c.Clients {
				c.Eventually(n.Name+" has found another server", time.Second, func(ctx context.Context) error {
					_, _, err := n.API().ListNodes(ctx, api.Query{})
					return err
				})
			}
			c.Net.Heal()
			c.Leader()
			c.same("after "+s.Name+" was disconnected from the other servers", before)
		}
	})
}

// TestRollingRestart restarts the servers one at a time, as in an upgrade, while a client writes. No write may fail or
// take a long time, and no node or instance may be affected.
func TestRollingRestart(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		c.Submit(fmt.Sprintf(six, 4))
		before := c.Runs("web", 4, 10*time.Second)
		ctx, stop := context.WithCancel(context.Background())
		longest := make(chan time.Duration)
		go func() {
			most := time.Duration(0)
			for ctx.Err() == nil {
				began := time.Now()
				// Write through a client, because it keeps running. Retry if the response is lost in a leader change.
				err := errors.New("not sent")
				for err != nil && time.Since(began) < 10*time.Second {
					time.Sleep(10 * time.Millisecond) // virtual time would stand still in a loop that never blocks
					_, err = c.Clients[0].API().SetNodeEligibility(context.Background(), before[0].NodeID,
						api.EligibilityRequest{Eligible: true}, api.WriteMeta{})
				}
				if err != nil {
					t.Errorf("write failed: %v", err)
				}
				most = max(most, time.Since(began))
				time.Sleep(50 * time.Millisecond)
			}
			longest <- most
		}()
		leader := c.Leader()
		order := append(slices.DeleteFunc(slices.Clone(c.Servers), func(s *Agent) bool { return s == leader }), leader)
		for _, s := range order {
			if err := s.Stop(); err != nil {
				t.Errorf("%s: %v", s.Name, err)
			}
			time.Sleep(2 * time.Second)
			s.Start()
			c.Eventually(s.Name+" is a follower again", 30*time.Second, func(ctx context.Context) error {
				_, err := s.API().Health(ctx)
				return err
			})
			time.Sleep(5 * time.Second)
		}
		stop()
		most := <-longest
		t.Logf("the slowest write took %s", most)
		if most > 2*time.Second {
			t.Errorf("a write took %s", most)
		}
		c.same("after the upgrade", before)
	})
}

// TestRestoreSnapshot restores an earlier state twice while all clients keep running. Instances that exist in the old
// state keep running. Others are stopped when the hold ends.
func TestRestoreSnapshot(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 3)
		c.NodesReady(3, 30*time.Second)
		c.Submit(fmt.Sprintf(six, 3))
		before := c.Runs("web", 3, 10*time.Second)
		saved := saveSnapshot(t, c)
		const later = `task "later" {
  driver = "fake"
  count  = 3
}`
		for i := range 2 {
			c.Submit(later)
			c.Runs("later", 3, 10*time.Second)
			c.rebuildFrom(saved)
			c.NodesReady(3, 20*time.Second)
			time.Sleep(9 * time.Minute)
			_, _, err := c.Up().Job(context.Background(), "later", api.Query{})
			if api.CodeOf(err) != api.CodeNotFound {
				t.Errorf("restore %d did not remove the later job: %v", i, err)
			}
			c.counts(fmt.Sprintf("9 minutes after restore %d", i), 6)
			c.same(fmt.Sprintf("after restore %d", i), before)
			c.resume()
			time.Sleep(15 * time.Second)
			c.counts(fmt.Sprintf("after hold %d", i), 3)
		}
		c.Submit(later)
		c.Runs("later", 3, 10*time.Second)
		c.same("in the end", before)
		c.agree()
	})
}

func (c *Cluster) save() []byte {
	c.t.Helper()
	r, err := c.Up().SaveSnapshot(context.Background())
	if err != nil {
		c.t.Fatal(err)
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err != nil {
		c.t.Fatal(err)
	}
	return b
}

// counts fails the test unless the total number of instances running across all machines equals want.
func (c *Cluster) counts(when string, want int) {
	c.t.Helper()
	total := 0
	for _, n := range c.Clients {
		total += n.Instances()
	}
	if total != want {
		c.t.Errorf("%s: %d running instances, want %d", when, total, want)
	}
}
