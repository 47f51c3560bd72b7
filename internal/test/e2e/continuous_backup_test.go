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
      ` + longPause + `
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
