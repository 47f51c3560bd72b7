//go:build integration && rclone

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/internal/test/waittest"
)

// onMachineWithPostgres is like onOwnMachine, and gives the machine an image as cube/postgres:1.
func onMachineWithPostgres(t *testing.T, image string) bool {
	archive := filepath.Join(filepath.Dir(binary), filepath.Base(t.Name())+".tar")
	if !isCopy() {
		defer os.Remove(archive)
		if out, err := exec.Command("docker", "save", "-o", archive, image).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s\nTo build the image, run: make tools", err, out)
		}
	}
	if onOwnMachine(t) {
		return true
	}
	docker(t, "load", "-i", archive)
	docker(t, "tag", image, "cube/postgres:1")
	return false
}

const (
	continuousLine = `continuous = "postgres"`
	ledgerTask     = `task "ledger" {
  image          = "cube/postgres:1"
  args           = ["-c", "max_wal_size=48MB", "-c", "min_wal_size=32MB", "-c", "shared_buffers=8MB"]
  env            = { POSTGRES_PASSWORD = "pony", PGUSER = "postgres" }
  shutdown_delay = "0s"
  port "sql" { to = 5432 }
  volume "ledger" {
    destination = "/var/lib/postgresql"
    backup {
      keep = 1
      ` + continuousLine + `
    }
  }
  resources { memory = 512 }
  update { min_healthy_time = "0s" }
}`
)

func inLedger(command ...string) []string {
	return append([]string{"task", "exec", "ledger", "--"}, command...)
}

func restoreLedger(args ...string) []string {
	return append([]string{"volume", "restore", "-accept-loss", "ledger_ledger"}, args...)
}

// sql runs each command in a transaction of its own.
func (f *backupFleet) sql(commands ...string) string {
	f.t.Helper()
	args := inLedger("psql", "-Atq", "-v", "ON_ERROR_STOP=1")
	for _, c := range commands {
		args = append(args, "-c", c)
	}
	return strings.TrimSpace(f.does(args...))
}

func (f *backupFleet) awaitContinuous() {
	f.t.Helper()
	f.comesToSay(generous, "any moment since", "volume", "status", "ledger")
}

// storedMoment returns the present moment for -at, once the store has it.
func (f *backupFleet) storedMoment(then ...string) string {
	f.t.Helper()
	now := time.Now()
	f.sql(append(then, "SELECT txid_current()")...)
	waittest.Eventually(f.t, "the log is stored", generous, func() error {
		_, out := f.cube("volume", "backup", "list", "-t", "{{(index .Backups 0).LogUntil.UnixMilli}}", "ledger")
		var until int64
		fmt.Sscan(out, &until)
		if until <= now.UnixMilli() {
			return fmt.Errorf("it ends at %s", out)
		}
		return nil
	})
	return now.Format(time.RFC3339Nano)
}

// undoDrops returns the moment after the drops.
func (f *backupFleet) undoDrops() string {
	f.does("run", write(f.t, "ledger.hcl", ledgerTask))
	f.awaitContinuous()
	f.sql("CREATE DATABASE archive", "SELECT pg_switch_wal()",
		"CREATE TABLE precious AS SELECT generate_series(1, 50000) n")
	before := f.storedMoment("DROP DATABASE archive", "DROP TABLE precious", "CREATE TABLE early ()")
	after := f.storedMoment("CREATE TABLE late ()")

	f.failsWith(1, "the log starts later", restoreLedger("-at", "24h", "ledger")...)
	f.failsWith(1, "-accept-loss ledger_ledger", "volume", "restore", "-at", before, "ledger")
	f.t.Log(f.says(0, "has replayed the log", restoreLedger("-at", before, "ledger")...))
	if got := f.sql("SELECT count(*) FROM precious", `\c archive`); got != "50000" {
		f.t.Errorf("the table has %s rows", got)
	}
	return after
}

func (f *backupFleet) awaitLedger() {
	f.t.Helper()
	f.comesToSay(generous, "accepting", inLedger("pg_isready", "-h", "127.0.0.1")...)
}

func (f *backupFleet) checkLedger() {
	f.t.Helper()
	f.says(0, "balanced: true", inLedger("psql", "-c", balancesAddUp)...)
	f.does(inLedger("pg_amcheck", "--install-missing", "--heapallindexed", "postgres")...)
}

// churn makes files change, shrink and vanish, with checkpoints in between. It prints a line for each turn.
const churn = `pgbench -n -R 200 -T 900 >/dev/null 2>&1 &
while psql -q -v ON_ERROR_STOP=1 -c 'CREATE TABLE next AS SELECT generate_series(1, 5000) n' \
	-c 'CREATE INDEX ON next (n)' -c CHECKPOINT -c 'DELETE FROM next WHERE n > 100' -c 'VACUUM next' \
	-c 'DROP TABLE IF EXISTS previous; ALTER TABLE next RENAME TO previous'; do echo turn; done`

// restoreBusyBase checks a base that was copied during churn. scale is pgbench's, which is about 15 MiB.
func (f *backupFleet) restoreBusyBase(scale int) {
	f.awaitContinuous()
	f.does(inLedger("pgbench", "-iq", "-s", fmt.Sprint(scale))...)
	out := &lockedBuffer{}
	cmd := exec.CommandContext(f.t.Context(), binary, inLedger("sh", "-c", churn)...)
	cmd.Env = append(os.Environ(), "CUBE_ADDR="+f.servers[0].bind)
	cmd.Stdout, cmd.Stderr = out, out
	f.must(cmd.Start())
	go cmd.Wait()
	awaitText(f.t, "the churn", "turn", out.String)
	before := strings.Count(out.String(), "turn")
	base := f.backUp("ledger")
	turns := strings.Count(out.String(), "turn") - before
	f.t.Logf("%d checkpoints were made during the backup", turns)
	if base.Paused != 0 || turns < 2 || strings.Contains(out.String(), "ERROR") {
		f.t.Errorf("the database was paused for %s, and the churn says:\n%s", base.Paused, tail(out.String(), 5))
	}
	f.does(restoreLedger("ledger", base.ID)...)
	f.awaitLedger()
	f.checkLedger()
	f.sql("TABLE previous LIMIT 1")
}
