//go:build integration

package docker

import (
	"context"
	"net"
	"testing"

	"github.com/docker/docker/api/types/network"

	"cube/api"
	"cube/client/driver/drivertest"
)

// hiddenNetworks simulates a rootless engine, whose networks don't add an address to the machine.
type hiddenNetworks struct{ engine }

func (hiddenNetworks) NetworkInspect(context.Context, string, network.InspectOptions) (network.Inspect, error) {
	return network.Inspect{}, nil
}

func TestLoopbackAliasLifecycle(t *testing.T) {
	const address, alias = "127.0.122.9", "244.122.9.1"
	s := newHarness(t)
	start := func(port int) {
		t.Helper()
		c := s.config(drivertest.Program{})
		c.Address, c.Alias = address, alias
		c.Ports = []api.PortBinding{{Label: "http", Host: port}}
		if _, _, err := s.Start(s.ctx, c, nil); err != nil {
			t.Fatal(err)
		}
	}
	wantAlias := func(when string, want bool) {
		t.Helper()
		l, err := net.Listen("tcp", alias+":0")
		if err == nil {
			l.Close()
		}
		if (err == nil) != want {
			t.Fatalf("%s: listening on the alias returns %v", when, err)
		}
	}
	start(15001)
	s.releaseNetworks()
	wantAlias("while a container runs", true)
	if err := s.engine().NetworkRemove(s.ctx, aliasNetwork(alias)); err != nil {
		t.Fatal(err)
	}
	s.restoreAlias(s.ctx, s.containers())
	wantAlias("after a prune", true)
	s.discard(s.containers()[0].ID)
	s.releaseNetworks()
	wantAlias("without containers", false)

	s.fault.engine = hiddenNetworks{s.fault.engine}
	start(15002)
}
