//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cube/internal/test/waittest"
)

const ordersTask = `task "pg" {
  image = "cube/postgres:18"
  env   = { POSTGRES_PASSWORD = "pony", PGUSER = "postgres" }
  port "db" { to = 5432 }
  volume "data" {
    destination = "/var/lib/postgresql"
    backup { max_pause = "5m" }
  }
  resources { memory = 256 }
  update { min_healthy_time = "0s" }
}`

// threeMachines starts three machines with Docker and PostgreSQL's image. Each is both a server and a node.
func threeMachines(t *testing.T) *site {
	s := &site{fleet: &fleet{t: t}, router: newRouter(t)}
	t.Cleanup(s.logFailure)
	for i := 1; i <= 3; i++ {
		host := s.router.attach(t, fmt.Sprint("m", i), i).withDocker(t)
		host.loadImage(t, "cube/postgres:18", "cube/postgres:18")
		p := &process{name: host.name, host: host, bind: host.ip, dir: t.TempDir(), log: &lockedBuffer{},
			args: []string{"-server", "-client"}}
		if i > 1 {
			invitation := strings.TrimSpace(s.does("server", "invite", "-t", "{{.Invitation}}"))
			p.args = append(p.args, "-join", s.servers[0].bind, "-invite", invitation)
		}
		s.servers = append(s.servers, p)
		p.start(t)
		waittest.Eventually(t, p.name+" is ready", generous, func() error { return s.nodesReady(i) })
	}
	waittest.Eventually(t, "there are three voters", generous, s.voters)
	return s
}

// TestRehearseAndRecoverPostgres rehearses a database's backup. Then it cuts the power of the machine that has both the
// database and the leader, and destroys its disk. 'cube node recover' must bring back every row on another machine.
func TestRehearseAndRecoverPostgres(t *testing.T) {
	t.Parallel()
	f := threeMachines(t)
	f.applySettings(directoryStore(t.TempDir()))
	lost := f.leader()
	f.servers = append(slices.DeleteFunc(f.servers, func(p *process) bool { return p == lost }), lost)
	for _, p := range f.servers[:2] {
		f.does("node", "eligibility", "-disable", p.name)
	}
	f.does("run", write(t, "pg.hcl", ordersTask))
	sql := func(query string) []string {
		return []string{"task", "exec", "pg", "--", "psql", "-c", query}
	}
	const count = "SELECT count(*) || ' orders' FROM orders"
	// While the image sets up a new database, a temporary server answers on the socket, but not over TCP.
	f.comesToSay(generous, "accepting connections", "task", "exec", "pg", "--", "pg_isready", "-h", "127.0.0.1")
	f.does(sql("CREATE TABLE orders AS SELECT id, gen_random_uuid() AS item FROM generate_series(1, 100) AS id")...)
	f.does("volume", "backup", "now", "data")

	rehearse := func(args ...string) []string {
		return append([]string{"volume", "backup", "rehearse", "data"}, args...)
	}
	f.says(0, "passed in", rehearse()...)
	f.says(0, "100 orders", rehearse("--", "psql", "-c", count, "-c", "DROP TABLE orders")...)
	f.says(0, "routes: 0", rehearse("--", "sh", "-c", "echo routes: $(tail -n +2 /proc/net/route | wc -l)")...)
	f.says(0, "100 orders", sql(count)...)
	f.says(0, "passed", "volume", "list")
	waittest.Eventually(t, "the rehearsals are gone", generous, func() error {
		var left, running []string
		for _, p := range f.servers {
			found, _ := filepath.Glob(p.dir + "/client/rehearsals/*") // The pattern is valid.
			left = append(left, found...)
			running = append(running, strings.Fields(p.host.sh(t, "docker ps -q"))...)
		}
		if len(left) > 0 || len(running) != 1 {
			return fmt.Errorf("left over: %q, running: %q", left, running)
		}
		return nil
	})

	for _, p := range f.servers[:2] {
		f.does("node", "eligibility", "-enable", p.name)
	}
	orders := f.does(sql("TABLE orders ORDER BY id")...)
	f.router.sh(t, "ip link delete %s", lost.name) // First, so that the others don't even see its connections end.
	lost.host.halt()
	<-lost.done
	if err := os.RemoveAll(lost.dir); err != nil {
		t.Fatal(err)
	}

	f.comesToSay(generous, ", down)", "volume", "list")
	f.says(0, "and server "+lost.name, "node", "recover", "-machine-is-off", lost.name, "-accept-loss", "data_pg",
		lost.name)
	f.comesToSay(generous, "100 orders", sql(count)...)
	if got := f.does(sql("TABLE orders ORDER BY id")...); got != orders {
		t.Errorf("the orders have changed from\n%s\nto\n%s", orders, got)
	}
	f.says(0, "INSERT 0 1", sql("INSERT INTO orders VALUES (101, gen_random_uuid())")...)
}
