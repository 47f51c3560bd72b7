//go:build integration && long

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"cube/internal/test/waittest"
)

const ordersTask = `task "pg" {
  image = "cube/postgres:1"
  env   = { POSTGRES_PASSWORD = "pony", PGUSER = "postgres" }
  port "db" { to = 5432 }
  volume "data" {
    destination = "/var/lib/postgresql"
    backup { max_pause = "5m" }
  }
  resources { memory = 256 }
  update { min_healthy_time = "0s" }
}`

// TestRehearseAndRecoverPostgres rehearses a database's backup, and then loses the machine that has both the database
// and the leader.
func TestRehearseAndRecoverPostgres(t *testing.T) {
	archive := filepath.Join(filepath.Dir(binary), "orders.tar")
	if !isCopy() {
		defer os.Remove(archive)
		if out, err := exec.Command("docker", "save", "-o", archive, "cube/postgres:1").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s\nTo build the image, run: make tools", err, out)
		}
	}
	if onOwnMachine(t) {
		return
	}
	docker(t, "load", "-i", archive)
	f, base := &fleet{t: t}, t.TempDir()
	t.Cleanup(f.close)
	for i := 1; i <= 3; i++ {
		p := &process{name: fmt.Sprint("m", i), bind: fmt.Sprint("127.0.0.", i), log: &lockedBuffer{},
			dir: filepath.Join(base, fmt.Sprint(i)), args: []string{"-server", "-client",
				"-bootstrap-expect", "3", "-join", "127.0.0.1", "-join", "127.0.0.2"}}
		f.servers = append(f.servers, p)
		p.start(t)
	}
	waittest.Eventually(t, "three nodes are ready", generous, func() error { return f.nodesReady(3) })
	waittest.Eventually(t, "there are three voters", generous, f.voters)
	f.learnID()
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
	f.comesToSay(generous, "SELECT 100", sql("CREATE TABLE orders AS SELECT generate_series(1, 100)")...)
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
		if left, _ := filepath.Glob(base + "/*/client/rehearsals/*"); len(left) > 0 || len(f.running()) != 1 {
			return fmt.Errorf("left over: %q, running: %v", left, f.running())
		}
		return nil
	})

	for _, p := range f.servers[:2] {
		f.does("node", "eligibility", "-enable", p.name)
	}
	container := strings.TrimSpace(docker(t, "ps", "-q", "--filter", "label=cube.alloc="+f.of("pg")[0].ID))
	lost.end(t, syscall.SIGKILL)
	docker(t, "kill", container)
	f.comesToSay(generous, ", down)", "volume", "list")
	f.says(0, "and server "+lost.name, "node", "recover", "-machine-is-off", lost.name, "-accept-loss", "data_pg",
		lost.name)
	f.comesToSay(generous, "100 orders", sql(count)...)
}
