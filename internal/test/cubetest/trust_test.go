package cubetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/seal"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// newRemote starts three servers and some clients on separate machines, and accepts the clients by their codes.
func newRemote(t *testing.T, clients int) *Cluster {
	c := New(t, 3, 0)
	for range clients {
		c.accept(c.AddRemoteClient())
	}
	c.NodesReady(clients, time.Minute)
	return c
}

// accept enters the latest code that the agent has shown.
func (c *Cluster) accept(a *Agent) {
	c.t.Helper()
	code := regexp.MustCompile(`cube node accept (\S+)`)
	c.Eventually("accept "+a.Name, 2*time.Minute, func(ctx context.Context) error {
		time.Sleep(time.Second)
		shown := code.FindAllStringSubmatch(a.log.String(), -1)
		if shown == nil {
			return errors.New("no code")
		}
		_, err := c.Up().AcceptMachine(ctx, api.AcceptRequest{Code: shown[len(shown)-1][1]}, api.WriteMeta{})
		return err
	})
}

// credentials reads a client's credentials from its disk.
func (a *Agent) credentials() *identity.Credentials {
	dir := filepath.Join(a.cfg.DataDir, "client")
	id, err := os.ReadFile(filepath.Join(dir, "node-id"))
	a.check(err)
	c, err := identity.Open(dir, api.RoleClient, strings.TrimSpace(string(id)))
	a.check(err)
	return c
}

func (a *Agent) check(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatalf("%s: %v", a.Name, err)
	}
}

// gossiping waits until the given number of members are alive in gossip.
func (c *Cluster) gossiping(want int) {
	c.t.Helper()
	c.Eventually("gossip", 10*time.Minute, func(ctx context.Context) error {
		time.Sleep(time.Second)
		members, err := c.Up().Members(ctx)
		members = slices.DeleteFunc(members, func(m api.Member) bool { return m.Status != api.MemberAlive })
		if len(members) != want {
			return fmt.Errorf("%d members are alive, want %d: %v", len(members), want, err)
		}
		return nil
	})
}

// powerOff stops the running agents, and starts them again after the given number of days.
func (c *Cluster) powerOff(days time.Duration) {
	running := slices.DeleteFunc(c.agents(), func(a *Agent) bool { return !a.Running() })
	for _, a := range running {
		a.Crash()
	}
	time.Sleep(days * 24 * time.Hour)
	for _, a := range running {
		a.Return()
	}
}

func TestReturnAfterLongOutage(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := newRemote(t, 2)
		id := c.Clients[0].credentials().Self().ID
		for _, days := range []time.Duration{4, 400} { // due for renewal, and long expired
			c.powerOff(days)
			c.NodesReady(2, time.Minute)
			time.Sleep(3 * time.Minute)
			c.gossiping(5)
			if self := c.Clients[0].credentials().Self(); self.ID != id ||
				time.Until(self.Expires) < identity.Lifetime-time.Hour {
				t.Errorf("after %d days, node %s has a certificate that expires at %s", days, self.ID, self.Expires)
			}
		}
	})
}

func TestRotateRootWithMachinesOffline(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newRemote(t, 2)
		away, leader := c.Clients[1], c.Leader()
		away.Crash()
		var pin string
		for range 2 {
			status, err := leader.API().RotateRoot(t.Context(), api.WriteMeta{})
			leader.check(err)
			pin = status.RootPin
		}
		leader.Crash()
		time.Sleep(time.Minute)
		if got := c.Clients[0].credentials().Self().RootPin(); got != pin {
			t.Errorf("the connected node has root %s, want %s", got, pin)
		}
		c.powerOff(31)
		time.Sleep(3 * time.Minute) // the gossip key is replaced too

		// The old leader also has a new address, so the others can only find it through gossip.
		leader.IP = "10.0.0.9"
		leader.cfg.Bind, leader.cfg.HTTP = leader.IP, leader.IP+":5555"
		leader.cfg.Network = host{Host: c.Net.Host(leader.IP), remote: true}
		leader.Start()
		away.Return()
		c.NodesReady(2, 5*time.Minute)
		c.gossiping(5)
		c.Eventually("the old leader follows", 5*time.Minute, func(ctx context.Context) error {
			_, err := leader.API().Leader(ctx)
			return err
		})
		if got := away.credentials().Self().RootPin(); got != pin {
			t.Errorf("the returning node has root %s, want %s", got, pin)
		}
	})
}

func TestAttackRemovedNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newRemote(t, 2)
		removed, saved := c.Clients[1], c.save()
		c.gossiping(5)
		c.Submit(two)
		c.Runs("web", 2, time.Minute)
		if removed.Instances() != 1 {
			t.Fatalf("the node runs %d instances, want 1", removed.Instances())
		}
		cutOff := func(when string) {
			t.Helper()
			if got := c.sessions(c.Servers[0]) + c.sessions(c.Servers[1]) + c.sessions(c.Servers[2]); got != 1 {
				t.Errorf("%s: the servers have %d sessions, want 1", when, got)
			}
		}
		_, err := c.Up().RemoveNode(t.Context(), removed.Name, api.NodeRemoval{Force: true}, api.WriteMeta{})
		removed.check(err)
		time.Sleep(time.Second)
		cutOff("after one second")
		c.sharesNoGossipKey(removed)
		time.Sleep(10 * time.Second)
		if n := removed.Instances(); n != 0 {
			t.Errorf("the removed node still runs %d instances", n)
		}
		c.audited("machine.connect", "this node was removed")
		c.gossiping(4)
		if strings.Contains(c.Clients[0].log.String(), "Suspect server") {
			t.Error("replacing the gossip key disturbed the other node")
		}

		err = c.Up().RestoreSnapshot(t.Context(), bytes.NewReader(saved), api.RestoreOptions{}, api.WriteMeta{})
		WantWords(t, err, "this cluster is in use")
		time.Sleep(time.Minute)
		cutOff("after trying to restore an older snapshot")
		if !strings.Contains(removed.log.String(), "this node was removed from the cluster") {
			t.Error("the node's log does not say why it can't connect")
		}
	})
}

// TestAttackRemovedDuringRotation removes a node that already has the next gossip key.
func TestAttackRemovedDuringRotation(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newRemote(t, 2)
		removed := c.Clients[1]
		c.powerOff(31)
		c.NodesReady(2, time.Minute)
		c.Eventually("the monthly rotation has begun", time.Minute, func(context.Context) error {
			for _, n := range c.Clients {
				if len(n.credentials().GossipKeys()) != 2 {
					return fmt.Errorf("%s has only one key", n.Name)
				}
			}
			return nil
		})
		time.Sleep(15 * time.Second) // The nodes reconnect with their new certificates.
		_, err := c.Up().RemoveNode(t.Context(), removed.Name, api.NodeRemoval{}, api.WriteMeta{})
		removed.check(err)
		time.Sleep(time.Second)
		c.sharesNoGossipKey(removed)
	})
}

// sharesNoGossipKey checks that no other agent uses or accepts any of the removed node's keys.
func (c *Cluster) sharesNoGossipKey(removed *Agent) {
	c.t.Helper()
	members := map[string]*identity.Credentials{}
	for _, a := range c.Clients {
		members[a.Name] = a.credentials()
	}
	for _, a := range c.Servers {
		credentials, err := identity.Open(filepath.Join(a.cfg.DataDir, "server"), api.RoleServer, "")
		a.check(err)
		members[a.Name] = credentials
	}
	for _, stolen := range members[removed.Name].GossipKeys() {
		same := func(k *seal.Key) bool { return bytes.Equal(k.Bytes(), stolen.Bytes()) }
		for name, credentials := range members {
			if name != removed.Name && slices.ContainsFunc(credentials.GossipKeys(), same) {
				c.t.Errorf("%s still has the removed node's gossip key %s", name, stolen)
			}
		}
	}
}

// audited checks that the audit log has an entry for the action that contains the given detail.
func (c *Cluster) audited(action, detail string) {
	c.t.Helper()
	page, err := c.Up().AuditEntries(c.t.Context(), api.AuditQuery{Action: action})
	matches := func(e api.AuditEntry) bool { return strings.Contains(e.Detail, detail) }
	if err != nil || !slices.ContainsFunc(page.Entries, matches) {
		c.t.Errorf("no audit entry for %s with %q: %+v, %v", action, detail, page, err)
	}
}

func TestRestoreOnNewServers(t *testing.T) {
	tier.Slow(t)
	for _, withKey := range []bool{true, false} {
		t.Run(fmt.Sprint("with key: ", withKey), func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := newRemote(t, 1)
				node := c.Clients[0]
				c.Submit(fmt.Sprintf(six, 2))
				before := c.Runs("web", 2, time.Minute)
				key, err := c.Up().RecoveryKey(t.Context())
				node.check(err)
				saved := c.save()
				for _, s := range c.Servers {
					s.Crash()
					s.Wipe()
				}
				clear(c.stateChecker.states)
				for _, s := range c.Servers {
					s.Return()
				}
				time.Sleep(time.Minute)
				restore := func(o api.RestoreOptions, want api.Code) {
					t.Helper()
					err := c.Up().RestoreSnapshot(t.Context(), bytes.NewReader(saved), o, api.WriteMeta{})
					if api.CodeOf(err) != want {
						t.Fatalf("got %v, want code %q", err, want)
					}
				}
				restore(api.RestoreOptions{}, api.CodeConflict)
				restore(api.RestoreOptions{RecoveryKey: seal.NewKey().RecoveryKey()}, api.CodeInvalid)
				if withKey {
					restore(api.RestoreOptions{RecoveryKey: key.Key}, "")
				} else {
					restore(api.RestoreOptions{WithoutKey: true}, "")
					c.accept(node)
				}
				c.NodesReady(1, time.Minute)
				c.gossiping(4)
				c.same("after the restore", before)
				c.powerOff(8)
				c.NodesReady(1, time.Minute)
			})
		})
	}
}

// TestNoSecondCluster starts enough new servers to bootstrap a second cluster alongside the existing one.
func TestNoSecondCluster(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newRemote(t, 1)
		for _, ip := range []string{"10.0.0.4", "10.0.0.5"} {
			a := c.agent(t.TempDir(), ip, ip)
			c.enableServer(a, 2)
			a.cfg.Join = []string{"10.0.0.4", c.Clients[0].IP, "10.0.0.1"}
			a.cfg.Network = host{Host: c.Net.Host(ip), remote: true}
			c.Servers = append(c.Servers, a)
			a.Start()
		}
		time.Sleep(time.Minute)
		waiting, _, err := c.Up().WaitingMachines(t.Context(), api.Query{})
		if len(waiting) != 2 {
			t.Errorf("got %v, %v; the bootstrap key must neither admit the servers nor start a cluster", waiting, err)
		}
	})
}
