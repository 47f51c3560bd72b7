package cubetest

import (
	"context"
	"errors"
	"net/netip"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/test/memnet"
)

// onAllOfTen is the network of a provider that puts 10.0.0.0/8 on the link.
func onAllOfTen() model.MachineNetworks {
	return model.MachineNetworks{{Prefix: netip.MustParsePrefix("10.0.0.0/8")}}
}

// addLateMachine starts a client that has to be accepted, unless it has an invitation.
func (c *Cluster) addLateMachine(networks func() model.MachineNetworks, invitation *identity.Invitation) *Agent {
	a := c.agent(c.t.TempDir(), "late", "10.0.1.9")
	a.enableClient()
	a.cfg.Network = host{Host: c.Net.Host(a.IP), remote: true}
	a.cfg.MachineNetworks = networks
	a.cfg.Invitation = invitation
	c.Clients = append(c.Clients, a)
	a.Start()
	return a
}

// acceptCommand waits until the machine shows how to accept it.
func (c *Cluster) acceptCommand(a *Agent) (line string) {
	c.Eventually("the machine shows a code", time.Minute, func(context.Context) error {
		line = regexp.MustCompile(`node accept \S+`).FindString(a.Output())
		if line == "" {
			return errors.New(a.Output())
		}
		return nil
	})
	return line
}

func TestChosenRangeIsKept(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		const chosen = `range = "172.16.0.0/16"`
		c, _ := newNotifyCluster(t, 1, func(a *Agent) { a.cfg.MachineNetworks = onAllOfTen })
		a := administrator{operator: &operator{Cluster: c, dir: t.TempDir()}}
		a.applies(0, a.types(0, "settings show", chosen), "No changes")
		c.Submit(fakeTask("web"))
		c.Runs("web", 1, time.Minute)
		file := a.save("cluster.hcl", `scheduling { node_grace = "9s" }`)
		if diff := a.types(0, "settings apply "+file, "Applied"); strings.Contains(diff, "network") {
			t.Errorf("a file without a range changes the network:\n%s", diff)
		}
		a.types(0, "settings show", chosen, "9s")

		backup := saveSnapshot(t, c)
		a.Cluster = New(t, 1, 0)
		a.Leader()
		a.types(0, "settings show", api.DefaultNetworkRange)
		backup.restore(t, a.Cluster)
		a.types(0, "settings show", chosen)
		a.types(0, "operator network status", "172.16.128.0/17")
	})
}

func TestOverlappingMachineJoinsAfterTheRangeHasChanged(t *testing.T) {
	withAdministrator(t, 1, func(a administrator) {
		const free = `range = "172.16.0.0/16"`
		a.Submit(fakeTask("web"))
		a.Runs("web", 1, time.Minute)
		accept := a.acceptCommand(a.addLateMachine(onAllOfTen, nil))
		a.types(1, accept, "the network 10.0.0.0/8 of late overlaps", "stop all jobs", free)

		a.types(0, "task stop web")
		shown := a.types(0, "settings show")
		a.applies(0, regexp.MustCompile(`range = .*`).ReplaceAllString(shown, free), "Applied")
		a.types(0, accept)
		a.NodesReady(2, time.Minute)
		a.Submit(fakeTask("web"))
		a.Runs("web", 1, time.Minute)
	})
}

func TestOverlappingMachineJoinsAfterItsNetworkHasChanged(t *testing.T) {
	withAdministrator(t, 1, func(a administrator) {
		var repaired atomic.Bool
		networks := func() model.MachineNetworks {
			if repaired.Load() {
				return nil
			}
			return onAllOfTen()
		}
		accept := a.acceptCommand(a.addLateMachine(networks, nil))
		a.types(1, accept, "overlaps")
		repaired.Store(true)
		time.Sleep(5 * time.Second) // The machine repeats its request every second.
		a.types(0, accept)
		a.NodesReady(2, time.Minute)
	})
}

func TestOverlappingMachineKeepsItsInvitation(t *testing.T) {
	withAdministrator(t, 1, func(a administrator) {
		invitation, err := identity.ParseInvitation(strings.TrimSpace(a.types(0, "node invite -t {{.Invitation}}")))
		a.Servers[0].check(err)
		late := a.addLateMachine(onAllOfTen, &invitation)
		time.Sleep(time.Minute)
		if err := late.Stop(); err == nil || !strings.Contains(err.Error(), `set range = "172.16.0.0/16"`) {
			t.Fatalf("the agent ended with %v, want a refusal", err)
		}
		a.applies(0, `network { range = "172.16.0.0/16" }`, "Applied")
		late.Start()
		a.NodesReady(2, time.Minute)
	})
}
