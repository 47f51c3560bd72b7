//go:build integration && long

package e2e

import (
	"net/http"
	"syscall"
	"testing"
	"time"
)

// TestRoutingBesideNodeSoftware runs nodes alongside other software: a resolver at systemd-resolved's address, a DNS
// server listening on all addresses, and a firewall.
func TestRoutingBesideNodeSoftware(t *testing.T) {
	t.Parallel()
	r := newRouting(t)
	for i, listen := range []string{"127.0.0.53:53", "0.0.0.0:53"} {
		r.scenario("DNS server on "+listen, func(r *routing, t *testing.T) {
			node := r.clients[i]
			node.end(t, syscall.SIGTERM)
			node.host.sh(t, "%s edge stop -data-dir %s", binary, node.dir)
			startUpstreamDNS(t, node.host, listen, "192.0.2.53")
			node.host.sh(t, "echo nameserver 127.0.0.53 >/run/resolv.test")
			node.start(t)
			r.awaitNodes()
			caller := r.deploy(workload{name: node.name, task: on(node.name)})[0]
			if got := r.resolve(caller, "intranet.example.com"); got != "192.0.2.53" {
				t.Errorf("the external name leads to %s", got)
			}
			r.responds(http.StatusOK, 20*time.Second, r.calling(caller, caller.Job))
		})
	}
	r.scenario("firewall", func(r *routing, t *testing.T) {
		node := r.clients[2]
		node.host.sh(t, "iptables -A INPUT -i cube0 -m conntrack --ctstate NEW -j DROP")
		caller := r.deploy(workload{name: "blocked", task: on(node.name)})[0]
		r.responds(http.StatusOK, 20*time.Second, r.calling(caller, caller.Job))
	})
}
