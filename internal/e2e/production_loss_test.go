//go:build integration && rclone && long

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"cube/internal/tier"
	"cube/internal/waittest"
)

// TestProductionLosesAMachine follows production.md with a real database, of 1 GB at full size. It destroys the machine
// that has the database and the leader, while visitors place orders.
func TestProductionLosesAMachine(t *testing.T) {
	g := newGuide(t)
	laptop, image := g.machines["computer"], filepath.Join(t.TempDir(), "image")
	prepare := exec.Command("sh", "-ec", `docker save -o "$0" "$1"; go build -o "$2" ./testdata/sqlsite`, image,
		postgresImage(), laptop.dir)
	prepare.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := prepare.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	laptop.file("# Dockerfile\nFROM scratch\nCOPY sqlsite /\nCMD [\"/sqlsite\"]\n")
	for _, name := range guideServers {
		g.machines[name].host.sh(t, "docker load -i %s; docker tag %s postgres:18", image, postgresImage())
	}
	recovery := g.follow()

	client := func(name string) *fleet {
		p := &process{name: name, host: g.machines[name].host, done: make(chan struct{})}
		return &fleet{t: t, servers: []*process{p}}
	}
	ask := func(args ...string) string { return strings.TrimSpace(client("m1").does(args...)) }
	leader := func() string {
		return ask("operator", "raft", "list-peers", "-t", "{{range .}}{{if .Leader}}{{.Name}}{{end}}{{end}}")
	}
	ask("task", "exec", "shop/db", "--", "pgbench", "-U", "postgres", "-iq", "-s", tier.Size("2", "68"), "shop")
	t.Log(ask("volume", "backup", "now", "data"))
	victim := leader()
	if ask("volume", "list", "-t", "{{range .}}{{if .Claims}}{{.NodeName}}{{end}}{{end}}") != victim {
		ask("volume", "move", "-to", victim, "data")
	}
	others := slices.DeleteFunc(slices.Clone(guideServers), func(name string) bool { return name == victim })
	addresses := []string{g.machines[others[0]].host.ip, g.machines[others[1]].host.ip}
	visit := "curl -fsS -m 5 -H Host:shop.test " + addresses[0] + " -d "
	query := func(sql string) (out string) {
		waittest.Eventually(t, "the site answers", generous, func() (err error) {
			out, err = g.router.try("%s%q", visit, sql)
			return err
		})
		return out
	}
	t.Log("the database has", query("SELECT pg_size_pretty(pg_database_size('shop'))"))
	query(createOrders)
	client("m1").comesToSay(generous, "continuous", "volume", "list")
	orders := g.router.daemon(t, "sh", "-c", fmt.Sprintf(
		"for i in $(seq 9000); do [ ! -e /run/closed ] || break; %s%q; sleep 0.05; done; echo closed", visit, placeOrder))
	awaitOrders(t, orders, 200)
	if now := leader(); now != victim {
		t.Fatalf("the leader has changed to %s", now)
	}

	g.router.sh(t, "ip link delete %s; touch /run/closed", victim)
	g.machines[victim].host.halt()
	awaitText(t, "the visitor", "closed", orders.String)
	awaitText(t, "the status", "cube node recover", func() string {
		return strings.Join(strings.Fields(laptop.run("cube status")), " ")
	})
	t.Log(laptop.run("cube status"))
	awaitText(t, "the chat", "cube node recover "+victim, g.calls.String)
	start := time.Now()
	g.run("computer", fmt.Sprintf("echo y | script -qec %q /dev/null\n",
		strings.ReplaceAll(tail(recovery, 1), "m2", victim)))
	restored := query(lastOrder)
	t.Logf("the site works %s after the command", time.Since(start).Round(time.Second))
	checkOrders(t, orders.String(), restored)
	query(placeOrder)
	g.awaitAnswer("shop.test", dns.TypeA, time.Minute, addresses...)
	survivor := client(others[0])
	left := survivor.does("node", "status") + survivor.does("operator", "raft", "list-peers")
	if strings.Contains(left, victim) {
		t.Errorf("%s is still there:\n%s", victim, left)
	}
	survivor.does("task", "exec", "shop/db", "--", "pg_amcheck", "-U", "postgres", "--install-missing", "shop")
	survivor.comesToSay(generous, "continuous", "volume", "list")
}
