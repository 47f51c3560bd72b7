//go:build integration && long

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// TestFailoverFromEachMachine cuts a database's machine off and kills its agent, three times in a row. Nobody runs a
// command. The old database must freeze, and be killed when the network returns.
func TestFailoverFromEachMachine(t *testing.T) {
	t.Parallel()
	f := threeMachines(t)
	f.applySettings(directoryStore(t.TempDir()))
	file := strings.Replace(ordersTask, `backup { max_pause = "5m" }`, "", 1)
	f.does("run", write(t, "pg.hcl", file))
	sql := func(query string) []string { return []string{"task", "exec", "pg", "--", "psql", "-c", query} }
	f.comesToSay(generous, "accepting connections", "task", "exec", "pg", "--", "pg_isready", "-h", "127.0.0.1")
	f.does(sql("CREATE TABLE orders (round int)")...)
	f.says(0, "has no failover {} block", "cluster", "status")
	f.does("run", write(t, "pg.hcl", strings.Replace(file, "{\n", "{\n  failover {\nafter = \"30s\"\nstandby = false\n}\n", 1)))

	states := func(p *process) string { return p.host.sh(t, "ps -C postgres -o state= | sort -u | xargs") }
	var homes []*process
	for round := 1; round <= 3; round++ {
		f.comesToSay(generous, "INSERT 0 1", sql(fmt.Sprint("INSERT INTO orders VALUES (", round, ")"))...)
		inserted := time.Now()
		f.comesToSay(3*generous, "data_pg loses up to 10s", "cluster", "status")
		f.comesToSay(generous, "pg comes back by itself", "cluster", "status")
		f.comesToSay(generous, "true", "volume", "backup", "list", "-t",
			fmt.Sprintf("{{gt (index .Backups 0).LogUntil.UnixNano %d}}", inserted.UnixNano()), "data_pg")
		i := slices.IndexFunc(f.servers, func(p *process) bool { return strings.TrimSpace(states(p)) != "" })
		home := f.servers[i]
		homes = append(homes, home)
		f.servers = append(slices.Delete(f.servers, i, i+1), home)

		f.router.sh(t, "ip link set %s down", home.name)
		home.end(t, syscall.SIGKILL)
		f.comesToSay(3*generous, fmt.Sprint(round, " orders"), sql("SELECT count(*) || ' orders' FROM orders")...)
		if got := strings.TrimSpace(states(home)); got != "T" {
			t.Fatalf("the processes of the old database are in the states %q, want all stopped", got)
		}

		f.router.sh(t, "ip link set %s up", home.name)
		waittest.Eventually(t, "the old database is killed without an agent", generous, func() error {
			if got := strings.TrimSpace(states(home)); got != "" {
				return fmt.Errorf("its processes are in the states %q", got)
			}
			return nil
		})
		home.start(t)
		f.comesToSay(generous, "Cube has recovered data_pg", "cluster", "status")
		waittest.Eventually(t, "the machine is back", generous, func() error { return f.nodesReady(3) })
	}
	if homes[0] == homes[1] || homes[1] == homes[2] || homes[0] == homes[2] {
		t.Error("a failover has displaced an old copy although another machine was free")
	}
}

// TestStopOnClientAfterWithoutAnAgent kills only the agent. Its container must be gone before the replacement starts.
func TestStopOnClientAfterWithoutAnAgent(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := apart(t, "127.0.9.170", "127.0.9.171", "127.0.9.172")
	file := strings.NewReplacer(`"5m"`, `"15s"`, "disconnect {", "kill_timeout = \"2s\"\ndisconnect {").Replace(fencedTask)
	f.does("task", "run", write(t, "one.hcl", fmt.Sprintf(file, helloimage.Tag)))
	first, old := f.of("one")[0], f.running()[0]
	holder := f.clients[slices.IndexFunc(f.clients, func(p *process) bool { return p.name == first.NodeName })]
	holder.end(t, syscall.SIGKILL)
	waittest.Eventually(t, "the replacement runs", generous, func() error {
		running := f.running()
		if len(running) > 1 {
			t.Fatalf("two copies run: %+v", running)
		}
		if live := f.of("one"); len(running) == 0 || running[0].ID == old.ID || live[0].Phase != api.PhaseRunning {
			return fmt.Errorf("containers: %+v", running)
		}
		return nil
	})
}
