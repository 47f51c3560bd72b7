package cubetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const (
	longJump = 400 * 24 * time.Hour
	minutely = `task "tick" {
  type   = "batch"
  driver = "fake"
  periodic {
    crons = ["* * * * *"]
  }
  config { run_for = "1s" }
}`
)

// writesAt waits until a write through the given server succeeds and is dated at the real time plus skew.
func (c *Cluster) writesAt(through *Agent, skew, within time.Duration) time.Duration {
	c.t.Helper()
	return c.Eventually("a write with the right time", within, func(ctx context.Context) error {
		time.Sleep(time.Second)
		source := fakeTask("probe", "count = 0", fmt.Sprintf(`env = { AT = "%d" }`, time.Now().Unix()))
		_, err := through.API().RegisterJobs(ctx, api.Submission{Source: source, FileName: "p.hcl"}, api.WriteMeta{})
		if err != nil {
			return err
		}
		status, _, err := through.API().Job(ctx, "probe", api.Query{})
		if err == nil && (time.Until(status.Job.SubmittedAt)-skew).Abs() > 5*time.Second {
			err = fmt.Errorf("the write is dated %s", status.Job.SubmittedAt)
		}
		return err
	})
}

func (c *Cluster) doctorBlamesClockOf(a *Agent) {
	c.t.Helper()
	found, _ := c.diagnosis(a)
	if !slices.ContainsFunc(found, func(f string) bool {
		return strings.Contains(f, "clock") && strings.Contains(f, a.Name)
	}) {
		c.t.Errorf("the doctor found %q", found)
	}
}

func TestStalledLeaderIsReplaced(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := NewBoth(t, 3, 0)
		c.NodesReady(3, time.Minute)
		sick := c.Leader()
		well := c.Servers[(slices.Index(c.Servers, sick)+1)%3]
		c.Servers[slices.Index(c.Servers, well)], c.Servers[0] = c.Servers[0], well // for Up
		sick.StallDisk()
		if took := c.writesAt(well, 0, time.Minute); took > 15*time.Second {
			t.Errorf("a write took %s", took)
		}
		time.Sleep(40 * time.Second)
		if len(sick.ended) > 0 {
			t.Error("a slow disk has ended the agent")
		}
		c.Submit(fakeTask("everywhere", `type = "system"`))
		c.Runs("everywhere", 3, 5*time.Second)
		time.Sleep(40 * time.Second)
		if len(sick.ended) == 0 {
			t.Error("the agent has not exited")
		}
		sick.ResumeDisk()
		c.writesAt(sick, 0, time.Minute)
	})
}

func TestOnlyServerWaitsForItsDisk(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		s := c.Leader()
		s.StallDisk()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if _, err := s.API().RegisterJobs(ctx, api.Submission{Source: minutely}, api.WriteMeta{}); ctx.Err() == nil {
			t.Errorf("the write did not wait: %v", err)
		}
		if _, _, err := s.API().ListNodes(t.Context(), api.Query{Stale: true}); err != nil {
			t.Error(err)
		}
		s.ResumeDisk()
		c.writesAt(s, 0, 0)
	})
}

func TestOneWrongClockChangesNothing(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		leader := c.Leader()
		token := c.serviceToken("ci", time.Hour)
		unharmed := func(s *Agent) {
			t.Helper()
			c.writesAt(s, 0, 0)
			c.serviceToken(fmt.Sprint("t", time.Now().Unix()), time.Hour) // deletes expired tokens
			if _, _, err := c.withToken(s, token).ListNodes(t.Context(), api.Query{}); err != nil {
				t.Fatal(err)
			}
		}
		for _, skew := range []time.Duration{longJump, -longJump} {
			leader.JumpClock(skew)
			time.Sleep(time.Minute)
			unharmed(leader)
			c.doctorBlamesClockOf(leader)
		}

		// The leader boots with a wrong clock. It wins again, because the only other server has missed a write.
		others := slices.DeleteFunc(slices.Clone(c.Servers), func(s *Agent) bool { return s == leader })
		others[0].Crash()
		unharmed(leader)
		others[1].Crash()
		leader.Crash()
		leader.JumpClock(longJump)
		leader.Return()
		others[0].Return()
		c.Leader()
		unharmed(leader)

		leader.JumpClock(0)
		others[1].JumpClock(longJump)
		others[1].Return()
		time.Sleep(time.Minute)
		unharmed(others[1])
	})
}

func TestClusterFollowsASharedJumpAndReturns(t *testing.T) {
	tier.Slow(t)
	for _, servers := range []int{1, 3} {
		memnet.Bubble(t, func(t *testing.T) {
			c := New(t, servers, 1)
			c.NodesReady(1, time.Minute)
			s := c.Leader()
			jump := func(skew time.Duration) {
				for _, s := range c.Servers {
					s.JumpClock(skew)
				}
			}
			old := c.serviceToken("old", time.Hour)
			jump(longJump)
			time.Sleep(20 * time.Second)
			c.writesAt(s, 0, 0)
			c.doctorBlamesClockOf(s)
			if _, _, err := c.withToken(s, old).ListNodes(t.Context(), api.Query{}); err != nil {
				t.Errorf("a short jump has expired a token: %v", err)
			}
			c.writesAt(s, longJump, 20*time.Second)

			c.Submit(minutely)
			c.Submit(fakeTask("web", "resources {\n cpu = 0.01\n memory = 16\n}"))
			c.Runs("web", 1, time.Minute)
			short := c.serviceToken("short", time.Minute)
			jump(0)
			c.writesAt(s, 0, 40*time.Second)
			time.Sleep(2 * time.Minute)
			due := model.LaunchName("tick", time.Now().Add(-time.Second).Truncate(time.Minute).UTC())
			if _, _, err := s.API().Job(t.Context(), due, api.Query{}); err != nil {
				t.Error(err)
			}
			if _, _, err := c.withToken(s, short).ListNodes(t.Context(), api.Query{}); err == nil {
				t.Error("a token from the wrong time outlasts its lifetime")
			}
		})
	}
}

func TestOnlyServerBootsWithAWrongClock(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		s := c.Leader()
		for _, boot := range []struct{ skew, want time.Duration }{{-longJump, 0}, {longJump, longJump}, {0, 0}} {
			s.Crash()
			s.JumpClock(boot.skew)
			s.Return()
			c.writesAt(s, boot.want, 0)
		}
	})
}
