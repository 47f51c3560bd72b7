package cubetest

import (
	"os"
	"slices"
	"sync/atomic"
	"testing/synctest"
	"time"

	"cube/agent"
)

// machine holds the faults of a server's disk and clock. They outlast a restart of the agent.
type machine struct {
	skew       atomic.Int64
	writeDelay atomic.Int64                  // in nanoseconds
	stalled    atomic.Pointer[chan struct{}] // closed when the disk resumes; nil while it works
}

func (m *machine) clockSkew() time.Duration { return time.Duration(m.skew.Load()) }

func (m *machine) awaitDisk() {
	time.Sleep(time.Duration(m.writeDelay.Load()))
	if resumed := m.stalled.Load(); resumed != nil {
		<-*resumed
	}
}

// JumpClock sets a server's wall clock to the real time plus skew, which can be negative. Zero corrects the clock.
func (a *Agent) JumpClock(skew time.Duration) { a.machine.skew.Store(int64(skew)) }

// StallDisk makes a server's writes to the Raft log wait until ResumeDisk. The agent may exit in the meantime, but it
// still counts as running. Don't start it again before ResumeDisk.
func (a *Agent) StallDisk() { a.machine.stalled.CompareAndSwap(nil, new(make(chan struct{}))) }

// ResumeDisk ends a stall, and gives the agent half a minute to get over it. If the agent exits because of the stall,
// it is started again, as systemd would do.
func (a *Agent) ResumeDisk() {
	a.t.Helper()
	resumed := a.machine.stalled.Swap(nil)
	if resumed == nil {
		return
	}
	close(*resumed)
	time.Sleep(30 * time.Second) // Without a process to end, what the agent has abandoned must finish by itself.
	if a.Running() && len(a.ended) > 0 {
		_ = a.Stop() // The error is about the stall.
		a.Start()
	}
}

// Move crashes a server or a node if it is running, and starts it at another address, which no running agent may
// have. From their next start, all agents join the servers at their current addresses. A node that has lost all
// servers at once only finds them after such a restart.
func (c *Cluster) Move(a *Agent, ip string) {
	c.t.Helper()
	if a.Running() {
		a.Crash()
	}
	a.IP = ip
	a.cfg.Bind = ip
	a.cfg.HTTP = ip + ":5555"
	a.cfg.Network = host{Host: c.Net.Host(ip), remote: a.cfg.Network.(host).remote}
	var servers []string
	for _, s := range c.Servers {
		servers = append(servers, s.IP)
	}
	for _, other := range c.agents() {
		if other.cfg.Join != nil {
			other.cfg.Join = slices.Clone(servers)
		}
	}
	a.Return()
}

// Copy is a machine that was made from a snapshot of another one's disk.
type Copy struct {
	*Agent
	admitted atomic.Bool
}

// Admitted reports whether the copy has ever got as far as opening its tunnel, gossip, Raft or drivers.
func (c *Copy) Admitted() bool { return c.admitted.Load() }

// Snapshot returns a copy of a machine as it is now, which is switched off and has another address. It is no part of
// Servers or Clients.
func (c *Cluster) Snapshot(of *Agent, ip string) *Copy {
	c.t.Helper()
	clone := &Copy{Agent: c.agent(c.newDir(), of.Name, ip)}
	if of.cfg.Server.Enabled {
		c.enableServer(clone.Agent, of.cfg.Server.BootstrapExpect)
		clone.cfg.Server.AfterApply = nil // The checker follows the original under this name.
	}
	if of.cfg.Client.Enabled {
		clone.enableClient()
	}
	clone.cfg.Join = slices.Clone(of.cfg.Join)
	clone.started = func(*agent.Agent) { clone.admitted.Store(true) }
	synctest.Wait() // No file changes while all agents are blocked.
	if err := os.CopyFS(clone.cfg.DataDir, os.DirFS(of.cfg.DataDir)); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { c.finish(clone.Agent) })
	return clone
}
