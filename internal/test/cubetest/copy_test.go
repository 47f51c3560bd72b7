package cubetest

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent"
	"cube/api"
	"cube/internal/protocol/generation"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// aging is enough for a machine to report a newer generation, and for the servers to pass that on.
const aging = 4 * generation.Interval

// copies boots snapshots of a cluster's machines at random. It has its own source of chance, so that it leaves the
// other faults of a seed as they are.
type copies struct {
	*Cluster
	r   *rand.Rand
	all []*Copy
}

func newCopies(c *Cluster, seed uint64) *copies {
	s := &copies{Cluster: c, r: rand.New(rand.NewPCG(seed, 3))}
	for i, a := range c.agents() {
		s.all = append(s.all, c.Snapshot(a, fmt.Sprint("10.0.4.", i+1)))
	}
	time.Sleep(aging)
	return s
}

func (s *copies) strike() (what string) {
	clone := s.all[s.r.IntN(len(s.all))]
	switch {
	case s.r.IntN(4) > 0:
		return ""
	case clone.Running():
		clone.Crash()
		return "switch off the copy of " + clone.Name
	default:
		clone.Return()
		return "boot a copy of " + clone.Name
	}
}

func (s *copies) check() {
	s.t.Helper()
	for _, clone := range s.all {
		s.neverRan(clone)
	}
}

func (c *Cluster) neverRan(clone *Copy) {
	c.t.Helper()
	if clone.Admitted() {
		c.t.Errorf("the copy of %s has started its agent", clone.Name)
	}
	if clone.Engine != nil && clone.Instances() > 0 {
		c.t.Errorf("the copy of %s runs an instance", clone.Name)
	}
	if c.hasSeat(clone.Agent) {
		c.t.Errorf("the copy of %s has a seat in Raft", clone.Name)
	}
}

func (c *Cluster) hasSeat(a *Agent) bool {
	c.t.Helper()
	peers, err := c.Leader().API().RaftPeers(c.t.Context())
	a.check(err)
	return slices.ContainsFunc(peers, func(p api.RaftPeer) bool { return p.Address == a.IP+":5556" })
}

// awaitsConfirmation reports whether a machine that has moved has yet to find a server.
func (a *Agent) awaitsConfirmation() bool { return a.saved().Address.String() != a.IP }

func (a *Agent) saved() generation.Saved { return generation.Load(a.roleDir()) }

func (a *Agent) roleDir() string {
	if a.cfg.Server.Enabled {
		return filepath.Join(a.cfg.DataDir, "server")
	}
	return filepath.Join(a.cfg.DataDir, "client")
}

func (c *Cluster) waitsAsCopy(a, original *Agent) {
	c.t.Helper()
	c.Eventually("the copy at "+a.IP+" waits", time.Minute, func(context.Context) error {
		if got := a.saved().Original; got == nil || got.Address.String() != original.IP {
			return fmt.Errorf("its original is %v", got)
		}
		return nil
	})
	c.hasProblem(c.Leader(), "copy of the machine is waiting", a.IP, "cube agent take-over")
}

func (c *Cluster) runsOn(a *Agent, instances int) {
	c.t.Helper()
	c.Eventually(fmt.Sprintf("%d instances at %s", instances, a.IP), 3*time.Minute, func(context.Context) error {
		if got := a.Instances(); got != instances {
			return fmt.Errorf("got %d", got)
		}
		return nil
	})
}

// withEachMachine runs a test on each kind of machine. That machine has one instance, which can't go elsewhere.
func withEachMachine(t *testing.T, kinds []string, test func(c *Cluster, a *Agent)) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				size := map[string][2]int{"client": {1, 1}, "one of three": {3, 0}, "only server": {1, 0}}[kind]
				c := NewBoth(t, size[0], size[1])
				c.NodesReady(len(c.Clients), time.Minute)
				a := c.Clients[len(c.Clients)-1]
				c.Submit(fakeTask("db", fmt.Sprintf("constraint {\nattribute = \"node.name\"\nvalue = %q\n}", a.Name)))
				c.runsOn(a, 1)
				time.Sleep(aging)
				test(c, a)
			})
		})
	}
}

func (a *Agent) powerCut() {
	a.net.Crash(a.IP, memnet.Blackhole)
	_ = a.Stop() // Errors are expected while it is disconnected.
	a.Engine.Crash()
	a.Engine.Recover()
	a.boots++
}

// The snapshot is as new as the original, so only the original's presence gives it away.
func TestCopyOfARunningMachineWaits(t *testing.T) {
	tier.Slow(t)
	withEachMachine(t, []string{"client", "one of three", "only server"}, func(c *Cluster, a *Agent) {
		clone := c.Snapshot(a, "10.0.4.1")
		clone.Start()
		c.waitsAsCopy(clone.Agent, a)
		a.powerCut()
		clone.Crash()
		clone.Return()
		time.Sleep(time.Minute)
		a.Return()
		c.runsOn(a, 1)
		c.neverRan(clone)

		clone.Crash()
		time.Sleep(time.Minute)
		if problems := strings.Join(c.problemsOf(c.Up()), "\n"); strings.Contains(problems, "copy") {
			c.t.Errorf("the problem outlives the copy:\n%s", problems)
		}
	})
}

func TestOlderCopyWaitsUntilItTakesOver(t *testing.T) {
	withEachMachine(t, []string{"client", "one of three"}, func(c *Cluster, a *Agent) {
		clone := c.Snapshot(a, "10.0.4.1")
		time.Sleep(aging)
		a.powerCut()
		for _, s := range c.Servers { // The servers remember across a restart.
			if s != a {
				s.Crash()
				s.Return()
			}
		}
		clone.Start()
		c.waitsAsCopy(clone.Agent, a)
		c.neverRan(clone)

		clone.check(generation.RequestTakeOver(clone.roleDir()))
		c.runsOn(clone.Agent, 1)
		time.Sleep(aging)
		a.Return()
		c.waitsAsCopy(a, clone.Agent)
		if a.Instances() != 0 || clone.Instances() != 1 || c.hasSeat(clone.Agent) != a.cfg.Server.Enabled {
			c.t.Error("the original has got its place back")
		}
	})
}

// No interval passes, so only the stop or the start can make the snapshot older.
func TestStopAndStartOutdateASnapshot(t *testing.T) {
	withEachMachine(t, []string{"client"}, func(c *Cluster, a *Agent) {
		beforeStop := c.Snapshot(a, "10.0.4.1")
		a.check(a.Stop())
		beforeStop.Start()
		c.waitsAsCopy(beforeStop.Agent, a)
		beforeStop.Crash()

		beforeStart := c.Snapshot(a, "10.0.4.2")
		a.Start()
		time.Sleep(generation.Interval / 2)
		a.powerCut()
		beforeStart.Start()
		c.waitsAsCopy(beforeStart.Agent, a)
	})
}

func TestCopyNeedsNoQuorumToWaitOrToTakeOver(t *testing.T) {
	withEachMachine(t, []string{"one of three"}, func(c *Cluster, a *Agent) {
		clone := c.Snapshot(a, "10.0.4.1")
		time.Sleep(aging)
		a.powerCut()
		c.Servers[1].powerCut()
		clone.Start()
		time.Sleep(time.Minute)
		if clone.Admitted() || clone.saved().Original == nil {
			c.t.Fatal("the copy doesn't wait")
		}
		clone.check(generation.RequestTakeOver(clone.roleDir()))
		c.runsOn(clone.Agent, 1)
	})
}

// Nobody is left to say how old these copies are. They would write to the cluster's stores, and point its DNS at them.
func TestCopiesOfAllServersWaitForAPerson(t *testing.T) {
	tier.Slow(t)
	withEachMachine(t, []string{"only server", "one of three"}, func(c *Cluster, _ *Agent) {
		var clones []*Copy
		for i, s := range c.Servers {
			clones = append(clones, c.Snapshot(s, fmt.Sprint("10.0.4.", i+1)))
		}
		for _, s := range c.Servers {
			s.powerCut()
		}
		for _, clone := range clones {
			clone.cfg.Join = []string{"10.0.4.1", "10.0.4.2", "10.0.4.3"}
			clone.Start()
		}
		time.Sleep(time.Minute)
		if slices.ContainsFunc(clones, (*Copy).Admitted) {
			c.t.Fatal("a copy has started")
		}
		for _, clone := range clones[:len(clones)/2+1] { // A leader confirms the rest.
			clone.check(generation.RequestTakeOver(clone.roleDir()))
		}
		c.runsOn(clones[len(clones)-1].Agent, 1)
	})
}

func TestAnotherClusterConfirmsNoCopy(t *testing.T) {
	for _, sameID := range []bool{false, true} {
		withEachMachine(t, []string{"client"}, func(c *Cluster, a *Agent) {
			foreign := c.agent(c.t.TempDir(), "foreign", "10.0.5.1")
			foreign.cfg.Join = nil
			foreign.cfg.Server.Enabled = true
			foreign.Start()
			defer foreign.Crash()
			clone := c.Snapshot(a, "10.0.4.1")
			clone.cfg.HardwareID = a.cfg.HardwareID
			clone.cfg.Join = []string{foreign.IP}
			saved := c.save()
			c.Net.Partition([]string{clone.IP, foreign.IP})
			if sameID { // Anybody can put the cluster's ID into a certificate.
				time.Sleep(time.Minute)
				foreign.check(foreign.API().RestoreSnapshot(c.t.Context(), bytes.NewReader(saved),
					api.RestoreOptions{WithoutKey: true}, api.WriteMeta{}))
				time.Sleep(time.Minute)
			}
			clone.Start()
			time.Sleep(time.Minute)
			c.neverRan(clone)
		})
	}
}

// The copy may well connect to another server than the original.
func TestCopyCannotSilenceARunningNode(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := NewBoth(t, 3, 1)
		c.NodesReady(len(c.Clients), time.Minute)
		a := c.Clients[len(c.Clients)-1]
		for i, s := range c.Servers {
			clone := c.Snapshot(a, fmt.Sprint("10.0.4.", i+1))
			clone.cfg.Join = []string{s.IP}
			clone.Start()
			c.waitsAsCopy(clone.Agent, a)
			clone.check(generation.RequestTakeOver(clone.roleDir()))
			time.Sleep(2 * time.Minute)
			if original := a.saved().Original; original != nil {
				t.Fatalf("the node has given way to %v", original)
			}
			clone.Crash()
		}
	})
}

func TestCopyThatIsCutOffStartsNothing(t *testing.T) {
	withEachMachine(t, []string{"client", "one of three"}, func(c *Cluster, a *Agent) {
		clone := c.Snapshot(a, "10.0.4.1")
		c.Net.Partition([]string{clone.IP})
		clone.Start()
		time.Sleep(time.Minute)
		a.powerCut()
		c.Net.Heal()
		c.waitsAsCopy(clone.Agent, a)
		c.neverRan(clone)
	})
}

func TestPersonConfirmsANewAddress(t *testing.T) {
	withEachMachine(t, []string{"client"}, func(c *Cluster, a *Agent) {
		a.powerCut()
		moved := c.Snapshot(a, "10.0.4.1")
		c.Net.Partition([]string{moved.IP})
		moved.Start()
		time.Sleep(time.Minute)
		c.neverRan(moved)
		moved.check(generation.RequestTakeOver(moved.roleDir()))
		time.Sleep(time.Minute)
		if !moved.Admitted() {
			c.t.Error("the machine still waits")
		}
	})
}

func TestCopyOfAServerGetsANewIdentity(t *testing.T) {
	withEachMachine(t, []string{"one of three"}, func(c *Cluster, a *Agent) {
		clone := c.Snapshot(a, "10.0.4.1")
		clone.cfg.Name = "b4"
		clone.cfg.Client.NewIdentity = true
		clone.Start()
		c.NodesReady(4, 2*time.Minute)
		if clone.ServerID() == a.ServerID() || !c.hasSeat(a) || a.Instances() != 1 {
			c.t.Error("the copy has taken the original's place")
		}
	})
}

func TestRealMachineNeverWaits(t *testing.T) {
	tier.Slow(t)
	withEachMachine(t, []string{"client", "one of three", "only server"}, func(c *Cluster, a *Agent) {
		old := c.Snapshot(a, "10.0.4.1")
		time.Sleep(aging)

		a.powerCut()
		c.Move(a, "10.0.2.1")
		c.runsOn(a, 1)
		time.Sleep(aging)
		if !a.cfg.Server.Enabled { // A provider rolls the disk back, to the time before the move.
			a.powerCut()
			a.cfg.DataDir = old.cfg.DataDir
			a.Return()
			c.runsOn(a, 1)
			time.Sleep(aging)
		}

		for _, m := range c.agents() {
			m.powerCut()
		}
		for i, m := range c.agents() {
			c.Move(m, fmt.Sprint("10.0.3.", i+1))
		}
		c.runsOn(a, 1)
		c.NodesReady(len(c.Clients), time.Minute)
	})
}

func TestTakeOverNamesANewerBackup(t *testing.T) {
	withBackups(t, 1, func(o *operator, _ *app) {
		m := o.machineOf("db")
		clone := o.Snapshot(m, "10.0.4.1")
		o.pause(90)
		o.lose(m)
		clone.Start()
		o.waitsAsCopy(clone.Agent, m)
		o.hasProblem(o.Leader(), "backups of its volumes are newer than its disk", "cube node recover "+m.Name)
		_, err := agent.TakeOver(o.t.Context(), clone.DataDir(), api.Consent{})
		if err == nil || !strings.Contains(err.Error(), "-accept-loss db-data_db") {
			o.t.Fatalf("got %v", err)
		}
		o.pause(30)
		o.neverRan(clone)
	})
}
