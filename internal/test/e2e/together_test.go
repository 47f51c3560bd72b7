//go:build integration

package e2e

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"cube/internal/test/waittest"
)

const jobWithNetworks = `
job "app" {
  together = true
  network "back" { internal = true }
  task "proxy" {
    image = "cube/hello:1"
    args  = ["-listen", ":80"]
    port "local" {
      address = "127.0.0.2"
      static  = 8001
      to      = 80
    }
  }
  task "web" {
    image = "cube/hello:1"
    args  = ["-listen", ":80"]
    network "default" { aliases = ["My_Web.local"] }
    network "back" {}
  }
  task "guest" {
    image = "cube/hello:1"
    args  = ["-listen", ":81"]
    config { network_mode = "task:proxy" }
  }
  task "db" {
    image = "cube/hello:1"
    args  = ["-listen", ":80"]
    drain = "0s"
    network "back" {}
    port "http" { to = 80 }
    config { hostname = "store" }
  }
}
task "other" {
  image = "cube/hello:1"
  args  = ["-listen", ":80"]
  port "http" { to = 80 }
}
job "stranger" {
  namespace = "team"
  together  = true
  task "stranger" {
    image = "cube/hello:1"
    args  = ["-listen", ":80"]
  }
}`

func TestJobNetworks(t *testing.T) {
	t.Parallel()
	router := newRouter(t)
	router.sh(t, "ip address add %s/32 dev lan; ip address add %s1/32 dev lan", metadataIP, publicNet)
	router.daemon(t, helloBinary, "-listen", ":80")
	m := router.attach(t, "m", 1).withDocker(t)
	m.sh(t, "ip route replace default dev eth0")
	a := newSoloAgent(t, m, "127.0.0.1").boot()
	a.submit(jobWithNetworks)
	inside := func(task string) network {
		awaitText(t, "the containers", "Up", func() string { return m.sh(t, "docker ps -f label=cube.task=%s", task) })
		pid := m.sh(t, "docker inspect -f {{.State.Pid}} $(docker ps -qf label=cube.task=%s)", task)
		return network(m.path("/proc/" + strings.TrimSpace(pid) + "/ns/net"))
	}
	proxy, web, db, other := inside("proxy"), inside("web"), inside("db"), inside("other")
	resolve := func(from network, name string) ([]net.IP, error) {
		r := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, protocol, _ string) (net.Conn, error) {
			return from.dial(ctx, protocol, "127.0.0.11:53")
		}}
		return r.LookupIP(t.Context(), "ip4", name)
	}
	reach := func(from network, name string) (address string) {
		waittest.Eventually(t, name+" answers", patience, func() error {
			found, err := resolve(from, name)
			if err != nil {
				return err
			}
			address = fmt.Sprint(found[0], ":80")
			return knock(from, address, patience)
		})
		return address
	}
	reach(db, "web.")
	reach(other, strings.TrimSuffix(reach(web, "db.app.cube.internal."), ":80"))
	stranger := inside("stranger")
	reach(stranger, publicNet+"1")
	const local = "127.0.0.2:8001" // The agent's own address has further rules.
	waittest.Eventually(t, local+" answers", patience, func() error { return knock(m.network, local, patience) })
	neighbor := router.attach(t, "neighbor", 2)
	neighbor.sh(t, `ip address del 127.0.0.1/8 dev lo
		echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet
		ip route add 127.0.0.2 via %s`, m.ip)
	for _, closed := range []struct {
		what    string
		from    network
		address string
	}{
		{"another network", proxy, reach(web, "store.")},
		{"a service on another network", proxy, reach(web, "db.app.")},
		{"another job's network", other, reach(proxy, "MY_web.local.")},
		{"a service from an internal network", db, reach(proxy, "other.")},
		{"the Internet from an internal network", db, reach(web, publicNet+"1")},
		{"another namespace's network", stranger, reach(proxy, "web.")},
		{"another namespace's service", stranger, reach(proxy, "other.")},
		{"a loopback port from the LAN", neighbor.network, local},
		{"the metadata service", web, reach(m.network, metadataIP)},
	} {
		if knock(closed.from, closed.address, dropWait) == nil {
			t.Errorf("a task reached %s at %s", closed.what, closed.address)
		}
	}
	for _, name := range []string{"db.", "store.", "db.app.cube.internal."} {
		if found, err := resolve(proxy, name); err == nil {
			t.Errorf("%s is on another network, but resolves to %v", name, found)
		}
	}
	// After a crash, a task keeps its address, and its guest follows it.
	guest := strings.TrimSuffix(reach(web, "proxy."), "80") + "81"
	answers := func() error { return knock(web, guest, dropWait) }
	waittest.Eventually(t, "the guest answers", patience, answers)
	m.sh(t, "docker rm -f $(docker ps -qf label=cube.task=proxy)")
	waittest.Eventually(t, "the guest answers again", patience, answers)
	a.says("task stop app", " stopped")
	awaitText(t, "the number of the job's networks", "0", func() string {
		return m.sh(t, "docker network ls -qf label=cube.job=app | wc -l")
	})
}
