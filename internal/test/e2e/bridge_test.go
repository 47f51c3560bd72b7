//go:build integration

package e2e

import (
	"strings"
	"testing"
)

// TestBridgeFollowsTheEngineAndTheRange takes the Docker network away from an agent in several ways.
func TestBridgeFollowsTheEngineAndTheRange(t *testing.T) {
	t.Parallel()
	m := bootMachine(t, "m").withDocker(t, "--mtu=1400", "--ipv6", "--fixed-cidr-v6=fd00:d::/64")
	a := newSoloAgent(t, m, "127.0.0.1").boot()
	runsBehind := func(gateway string) {
		t.Helper()
		a.submit(`task "web" {
		  image = "cube/hello:1"
		  drain = "0s"
		  port "http" {
		    static = 8080
		    public = true
		  }
		}`)
		a.serves("127.0.0.9:8080", byName, helloFromWeb)
		inside := m.sh(t, `cd /proc/$(docker inspect -f {{.State.Pid}} $(docker ps -q))
			cat root/etc/resolv.conf; nsenter --net=ns/net ip address`)
		for _, want := range []string{"nameserver " + gateway, "mtu 1400", "inet6 fd63:7562:6500:"} {
			if !strings.Contains(inside, want) {
				t.Errorf("the container lacks %q:\n%s", want, inside)
			}
		}
		a.says("task stop web", " stopped")
	}
	runsBehind("10.82.0.1")
	awaitText(t, "the pruned networks", "cube0", func() string { return m.sh(t, "docker network prune -f") })
	runsBehind("10.82.0.1")
	a.says("settings apply "+write(t, "cluster.hcl", `network { range = "10.200.0.0/15" }`), "Applied")
	runsBehind("10.200.0.1")
	m.awaitEdges(t, 1, 1)
}

func TestTasksFollowTheMachinesNetwork(t *testing.T) {
	t.Parallel()
	m := newRouter(t).attach(t, "m", 1).withDocker(t)
	m.sh(t, "ip link set eth0 mtu 1450; ip6tables -P FORWARD DROP")
	a := newSoloAgent(t, m, "127.0.0.1").boot()
	start := func(name string) (inside func(command string) func() string) {
		a.submit(`task "` + name + `" { image = "cube/hello:1" }`)
		awaitText(t, "the containers", "Up", func() string { return m.sh(t, "docker ps -f label=cube.job=%s", name) })
		pid := strings.TrimSpace(m.sh(t, "docker inspect -f {{.State.Pid}} $(docker ps -ql)"))
		return func(command string) func() string {
			return func() string { return m.sh(t, "nsenter -t %s -n %s 2>&1 || true", pid, command) }
		}
	}
	const callRouter = "timeout 2 bash -c ': </dev/tcp/" + routerIP6 + "/1'"
	early := start("early")
	awaitText(t, "the interfaces", "mtu 1450", early("ip link"))
	m.sh(t, "ip link set eth0 mtu 1500; ip route add default via %s", routerIP6)
	for _, inside := range []func(string) func() string{early, start("later")} {
		awaitText(t, "the interfaces", "mtu 1500", inside("ip link show eth0"))
		awaitText(t, "the router's answer", "refused", inside(callRouter))
	}
}
