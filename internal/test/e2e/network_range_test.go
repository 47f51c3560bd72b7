//go:build integration

package e2e

import (
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"cube/api"
)

// These scripts give a machine a second interface, on which its provider's private network is all of 10.0.0.0/8.
const (
	providerLink      = "ip link add eth1 up type bridge; "
	allOfTenOnTheLink = providerLink + "ip address add 10.0.0.2/8 dev eth1"
	allOfTenByGateway = providerLink + `ip address add 10.0.0.2/32 dev eth1
		ip route add 10.0.0.1 dev eth1; ip route add 10.0.0.0/8 via 10.0.0.1`
)

// TestProviderWithAllOfTen runs an edge on n1 and a task on n2, which joins later.
func TestProviderWithAllOfTen(t *testing.T) {
	t.Parallel()
	const outsideOfTen = "172.16.0.0/16"
	for _, c := range []struct {
		name, first, later string
		refused            bool
		want               string
	}{
		{"both on the link", allOfTenOnTheLink, allOfTenOnTheLink, false, outsideOfTen},
		{"both by gateway", allOfTenByGateway, allOfTenByGateway, false, outsideOfTen},
		{"later on the link", "true", allOfTenOnTheLink, true, outsideOfTen},
		{"later by gateway", "true", allOfTenByGateway, false, api.DefaultNetworkRange},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &site{fleet: &fleet{t: t}, router: newRouter(t)}
			dir := t.TempDir()
			t.Cleanup(s.logFailure)
			start := func(m *machine, network string, args ...string) *process {
				m.sh(t, "%s", network)
				p := &process{name: m.name, host: m, bind: m.ip, dir: filepath.Join(dir, m.name), log: &lockedBuffer{},
					args: append(args, "-client")}
				s.clients = append(s.clients, p)
				p.start(t)
				return p
			}
			edge := start(s.router.attach(t, "n1", 1), c.first, "-server", "-edge")
			s.servers = []*process{edge}
			s.agentLogs(edge, "cube agent -client -join")
			s.applySettings(patientSettings)
			later := start(s.router.attach(t, "n2", 2).withDocker(t), c.later, "-join", edge.bind)
			if c.refused {
				free := `range = "` + c.want + `"`
				s.says(1, free, "node", "accept", s.codeOf(later))
				s.applySettings(patientSettings + "\nnetwork { " + free + " }")
			}
			s.does("node", "accept", s.codeOf(later))
			s.awaitNodes()
			s.says(0, c.want, "settings", "show")

			r := &routing{site: s, edges: s.servers}
			w := workload{name: "web", task: on("n2")}
			web := r.deploy(w)[0]
			r.responds(http.StatusOK, generous, r.outside(w, "/work?")...)
			// The edge keeps its connection open.
			peers := later.host.sh(t, "nsenter -t %s -n ss -Htn state established | awk '{ print $4 }'",
				r.processOf(web).pid)
			if peers == "" {
				t.Error("the task has no connection from the edge")
			}
			for peer := range strings.FieldsSeq(peers) {
				if !netip.MustParseAddrPort(peer).Addr().Unmap().IsPrivate() {
					t.Errorf("the task is called from %s, which is not a private address", peer)
				}
			}
			if route := later.host.sh(t, "ip route get 10.1.2.3"); !strings.Contains(route, "eth1") {
				t.Errorf("the machine has lost its provider's network: %s", route)
			}
			if log := edge.log.String(); strings.Contains(log, "overlaps") {
				t.Errorf("the first machine complains about its own range:\n%s", log)
			}
		})
	}
}
