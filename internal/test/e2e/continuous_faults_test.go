//go:build integration && rclone && long

package e2e

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cube/agent/server/storage/backup/s3test"
	"cube/api"
	"cube/internal/test/waittest"
)

// postgresImage lets the tests try another version, such as the official postgres:18.
func postgresImage() string { return cmp.Or(os.Getenv("CUBE_TEST_POSTGRES"), "cube/postgres:1") }

// withLedger runs a test on a machine of its own, with one node. It has a database with continuous backups, pgbench's
// tables and a table for orders. After the test, the database must still accept connections.
func withLedger(t *testing.T, servers int, test func(f *backupFleet)) {
	if onMachineWithPostgres(t, postgresImage()) {
		return
	}
	f := newBackupFleet(t, servers)
	f.configureStore()
	f.does("run", write(t, "ledger.hcl", ledgerTask))
	f.awaitContinuous()
	f.does(inLedger("pgbench", "-iq")...)
	f.does(inLedger("pgbench", "-n", "-t", "20")...) // checkLedger needs a history.
	f.storedMoment(createOrders)
	test(f)
	f.awaitLedger()
}

// TestContinuousRestoresTwice goes back to before a mistake, and then forward to a moment that this restore has undone.
func TestContinuousRestoresTwice(t *testing.T) {
	if onMachineWithPostgres(t, postgresImage()) {
		return
	}
	f := newBackupFleet(t, 1)
	f.configureStore()
	afterDrops := f.undoDrops()
	f.says(0, "dropped: true", "volume", "backup", "rehearse", "-at", afterDrops, "ledger", "--", "psql", "-c",
		"SELECT 'dropped: ' || (to_regclass('precious') IS NULL), count(*) FROM early")
	f.does(restoreLedger("-at", afterDrops, "ledger")...)
	f.sql("TABLE early")
	got := f.sql("SELECT to_regclass('precious'), to_regclass('late'), version()")
	if !strings.HasPrefix(got, "||") {
		t.Errorf("the second restore has %s", got)
	}
	f.awaitContinuous()
}

const (
	createOrders = "CREATE TABLE orders (n int PRIMARY KEY, at float)"
	placeOrder   = "INSERT INTO orders SELECT coalesce(max(n), 0) + 1, extract(epoch FROM clock_timestamp()) FROM orders RETURNING at"
	// placeOrders prints the time of each order once that is committed.
	placeOrders = `pgbench -n -R 100 -T 900 >/dev/null 2>&1 &
printf '%s\n' '` + placeOrder + ` \watch 0.05' | psql -Atq`
	lastOrder = "SELECT max(at) FROM orders HAVING count(*) = max(n)"
)

// checkOrders compares the output of placeOrders with that of lastOrder after a restore.
func checkOrders(t *testing.T, acknowledged, restored string) {
	t.Helper()
	times := regexp.MustCompile(`(?m)^\d{10}\.\d+$`).FindAllString(acknowledged, -1)
	got, err := strconv.ParseFloat(strings.TrimSpace(restored), 64)
	if err != nil || len(times) == 0 {
		t.Fatalf("%d orders were placed, and the restored ones have holes or are missing: %q", len(times), restored)
	}
	want, _ := strconv.ParseFloat(times[len(times)-1], 64)
	t.Logf("%.1f s of writes are lost", want-got)
	if want-got > api.MaxLogLag.Seconds() {
		t.Error("that is too much")
	}
}

func awaitOrders(t *testing.T, out *lockedBuffer, n int) {
	t.Helper()
	n += strings.Count(out.String(), ".")
	waittest.Eventually(t, "orders are placed", generous, func() error {
		if strings.Count(out.String(), ".") < n {
			return fmt.Errorf("the last lines are:\n%s", tail(out.String(), 3))
		}
		return nil
	})
}

func (f *backupFleet) ledgerContainer() string {
	return strings.TrimSpace(docker(f.t, "ps", "-q", "--filter", "ancestor=cube/postgres:1"))
}

// ledgerNodes returns the database's node and the other one.
func (f *backupFleet) ledgerNodes() (home, other *process) {
	home, other = f.clients[len(f.clients)-2], f.clients[len(f.clients)-1]
	if f.running()[0].Node != f.nodeID(home.name) {
		return other, home
	}
	return home, other
}

// startOrders writes until the database stops. It doesn't depend on any agent.
func (f *backupFleet) startOrders() *lockedBuffer {
	f.t.Helper()
	f.awaitLedger()
	out := &lockedBuffer{}
	cmd := exec.CommandContext(f.t.Context(), "docker", "exec", f.ledgerContainer(), "sh", "-c", placeOrders)
	cmd.Stdout, cmd.Stderr = out, out
	f.must(cmd.Start())
	go cmd.Wait()
	awaitOrders(f.t, out, 40)
	return out
}

// TestContinuousSurvivesFailures restores from a base that is older than a new leader, a restart, a crash and a
// move. None of them may leave a gap in the log.
func TestContinuousSurvivesFailures(t *testing.T) {
	withLedger(t, 3, func(f *backupFleet) {
		f.join("n2", "127.0.0.12")
		bases := f.backupIDs("ledger")
		f.startOrders()
		leader := f.avoidLeader()
		leader.end(t, syscall.SIGKILL)
		leader.start(f.t)
		f.awaitLedger()
		f.storedMoment()
		f.does("task", "restart", "ledger")
		f.startOrders()
		docker(t, "kill", f.ledgerContainer())
		f.startOrders()
		_, other := f.ledgerNodes()
		f.does("volume", "move", "-to", other.name, "ledger")
		f.awaitLedger()
		f.storedMoment()
		status := f.does("volume", "status", "ledger")
		if strings.Contains(status, "Gap") || f.backupIDs("ledger") != bases {
			t.Errorf("the log has started over:\n%s", status)
		}
		f.loseLedgerNode()
	})
}

func TestContinuousLosesNode(t *testing.T) {
	withLedger(t, 1, func(f *backupFleet) {
		f.join("n2", "127.0.0.12")
		f.loseLedgerNode()
	})
}

// loseLedgerNode kills the database and its node while orders come in, and restores it on the other node.
func (f *backupFleet) loseLedgerNode() {
	orders := f.startOrders()
	awaitOrders(f.t, orders, 300)
	home, other := f.ledgerNodes()
	container := f.ledgerContainer()
	home.end(f.t, syscall.SIGKILL)
	docker(f.t, "kill", container)
	f.showsProblem("the database's log reaches")
	f.comesToSay(generous, ", down)", "volume", "list")
	f.t.Log(f.does(restoreLedger("-machine-is-off", home.name, "-to", other.name, "ledger", "latest")...))
	checkOrders(f.t, orders.String(), f.sql(lastOrder))
	f.checkLedger()
	f.does("node", "remove", "-force", home.name)
	f.awaitContinuous()
}

// duringBase makes a backup, and calls act while the store holds up its first pack.
func (f *backupFleet) duringBase(act func()) (code int, out string) {
	reached, acted, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	reach := sync.OnceFunc(func() { close(reached) })
	defer f.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if isPackRequest(r, http.MethodPut) {
			reach()
			<-acted
		}
		return false
	})()
	go func() {
		defer close(done)
		code, out = f.cube("volume", "backup", "now", "ledger")
	}()
	func() {
		defer close(acted)
		select {
		case <-reached:
			act()
		case <-done:
			f.t.Fatalf("the backup stored no pack:\n%s", out)
		}
	}()
	<-done
	return code, out
}

// TestContinuousBaseIsInterrupted checks that a copy doesn't count unless the database saw it through.
func TestContinuousBaseIsInterrupted(t *testing.T) {
	withLedger(t, 1, func(f *backupFleet) {
		for name, interrupt := range map[string]func(){
			"a lost session": func() {
				f.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query ~ 'pg_walfile_name_[o]ffset'")
			},
			"a crash": func() {
				f.sql("CHECKPOINT")
				docker(t, "kill", f.ledgerContainer())
				f.awaitLedger()
			},
		} {
			f.startOrders()
			unchanged := f.keepsStore("ledger")
			if code, out := f.duringBase(interrupt); code != 1 || !strings.Contains(out, "was interrupted") {
				t.Errorf("after %s, the backup exits with %d:\n%s", name, code, out)
			}
			unchanged()
			f.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name IN ('psql', 'pgbench') AND pid <> pg_backend_pid()")
		}
		want := f.sql(lastOrder)
		f.storedMoment()
		f.does(restoreLedger("ledger", "latest")...)
		if got := f.sql(lastOrder); got != want {
			t.Errorf("the last order is from %s, want %s", got, want)
		}
		f.checkLedger()
		f.restoreBusyBase(20)
	})
}

// TestContinuousMomentsAroundBase restores moments in and after a base, when the database is otherwise idle.
func TestContinuousMomentsAroundBase(t *testing.T) {
	withLedger(t, 1, func(f *backupFleet) {
		f.sql("ALTER SYSTEM SET statement_timeout = '30s'", "ALTER SYSTEM SET autovacuum = off",
			"SELECT pg_reload_conf()", "CREATE TABLE doomed AS SELECT 1 n")
		previous := f.backupIDs("ledger")
		var during string
		code, out := f.duringBase(func() {
			f.sql(placeOrder)
			during = time.Now().Format(time.RFC3339Nano)
			f.sql(placeOrder, "DROP TABLE doomed", "CHECKPOINT")
			f.does(inLedger("sh", "-c", `test ! -e "$PGDATA/backup_label"`)...)
		})
		if code != 0 {
			t.Fatal(out)
		}
		base := strings.Fields(f.backupIDs("ledger"))[0]
		idle := time.Now().Format(time.RFC3339Nano)
		f.storedMoment(placeOrder)
		f.startsNoPlainCopy()
		for _, c := range []struct {
			args       []string
			from, want string
		}{
			{[]string{"-at", during, "ledger"}, previous, "1|doomed"},
			{[]string{"-at", idle, "ledger"}, base, "2|"},
			{[]string{"ledger", base}, base, "2|"},
		} {
			f.says(0, "from backup "+c.from[:8], restoreLedger(c.args...)...)
			f.awaitLedger()
			if got := f.sql("SELECT count(*), to_regclass('doomed') FROM orders"); got != c.want {
				t.Errorf("%q: got %s, want %s", c.args, got, c.want)
			}
			f.checkLedger()
		}
	})
}

// startsNoPlainCopy checks that PostgreSQL refuses the files that restic has of a base.
func (f *backupFleet) startsNoPlainCopy() {
	cmd := exec.Command("bash", "-c", fmt.Sprintf(`%s
		AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s restic -q --no-cache --cacert %s dump latest / |
		docker run --rm -i --network none -u postgres cube/postgres:1 sh -ec '
			tar -xC /var/lib/postgresql; timeout 60 postgres'`,
		f.does("volume", "backup", "password", "ledger"), s3test.KeyID, s3test.Secret, f.caFile))
	if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), "could not locate a valid checkpoint record") {
		f.t.Errorf("on the files without their log, PostgreSQL says:\n%s", out)
	}
}

// TestContinuousStoreHangs checks that a hanging store causes a reported gap, and doesn't fill the database's disk.
func TestContinuousStoreHangs(t *testing.T) {
	withLedger(t, 1, func(f *backupFleet) {
		inGap := f.causeGap()
		f.failsWith(1, "the log has a gap", restoreLedger("-at", inGap, "ledger")...)
		t.Log(f.says(0, "Last Gap", "volume", "status", "ledger"), f.does("volume", "backup", "list"))
	})
}

// causeGap makes the store hang until the database drops its log, and waits for the next archive. It returns a moment
// in the gap.
func (f *backupFleet) causeGap() string {
	f.sql("ALTER SYSTEM SET max_slot_wal_keep_size = '32MB'", "SELECT pg_reload_conf()")
	orders := f.startOrders()
	blocked, unblock := context.WithCancel(f.t.Context())
	defer unblock()
	defer f.intercept(func(http.ResponseWriter, *http.Request) bool {
		<-blocked.Done()
		return false
	})()
	f.showsProblem("Continuous backup is behind")
	awaitText(f.t, "the webhook", "ledger", f.messages.String)
	awaitOrders(f.t, orders, 40)
	inGap := time.Now().Format(time.RFC3339)
	for range 15 {
		f.sql("SELECT txid_current()", "SELECT pg_switch_wal()", "CHECKPOINT")
	}
	if size, _ := strconv.Atoi(f.sql("SELECT sum(size) FROM pg_ls_waldir()")); size == 0 || size > 112<<20 {
		f.t.Errorf("the log takes %d bytes", size)
	}
	unblock()
	awaitText(f.t, "the webhook", "has a gap", f.messages.String)
	f.awaitContinuous()
	f.storedMoment()
	return inGap
}

// pieces returns the files of the newest archive, and the number of archives.
func (f *backupFleet) pieces() (newest []string, archives int) {
	folders, _ := filepath.Glob(f.store.Dir + "/volumes/*/log/default/ledger_*/*")
	started, latest := regexp.MustCompile(`\d{8}-\d{6}-\w+$`), ""
	for _, folder := range folders {
		ofOneBase := filepath.Ext(folder) != ""
		if files, _ := filepath.Glob(folder + "/*"); files != nil && !ofOneBase {
			archives++
			if started.FindString(folder) > latest {
				newest, latest = files, started.FindString(folder)
			}
		}
	}
	return newest, archives
}

// TestContinuousTrimsLog checks that the log expires with the backups that need it.
func TestContinuousTrimsLog(t *testing.T) {
	withLedger(t, 1, func(f *backupFleet) {
		f.causeGap() // It leaves two archives.
		before, archives := f.pieces()
		f.backUp("ledger")
		f.does("volume", "backup", "expire", "ledger", "all")
		if after, left := f.pieces(); after[0] == before[0] || left != archives-1 {
			t.Errorf("%d of %d archives are left, and the newest starts with %s", left, archives, after[0])
		}
		f.does("volume", "backup", "verify", "ledger")
		own, _ := filepath.Glob(f.store.Dir + "/volumes/*/log/default/ledger_*/*.*/*")
		if len(own) == 0 || filepath.Dir(own[0]) != filepath.Dir(own[len(own)-1]) {
			t.Fatalf("want the log of one base, got %q", own)
		}
		f.must(os.Truncate(own[0], 50))
		f.failsWith(2, "can't start", restoreLedger("ledger", "latest")...)
		f.failsWith(1, "To store a fresh copy", "volume", "backup", "verify", "ledger")
	})
}

// TestContinuousDamagedLog checks that a restore fails without harm, and names a moment that works.
func TestContinuousDamagedLog(t *testing.T) {
	withLedger(t, 1, func(f *backupFleet) {
		f.backUp("ledger")
		f.storedMoment()
		f.storedMoment()
		files, _ := f.pieces()
		victim := files[len(files)-1]
		f.storedMoment()
		f.must(os.Truncate(victim, 50))
		container := f.ledgerContainer()
		f.failsWith(2, "restore with -at", restoreLedger("ledger", "latest")...)
		f.must(os.Remove(victim))
		advice := strings.Fields(f.says(1, "restore with -at", restoreLedger("ledger", "latest")...))
		f.failsWith(1, "is missing or damaged", "volume", "backup", "verify", "ledger")
		f.awaitContinuous()
		if f.ledgerContainer() != container {
			t.Error("a restore that failed has restarted the database")
		}
		f.does(restoreLedger("-at", advice[len(advice)-1], "ledger")...)
		f.checkLedger()
		f.awaitContinuous()
	})
}

// TestContinuousRefusedByDatabase checks that each setting that prevents continuous backups shows as a problem.
func TestContinuousRefusedByDatabase(t *testing.T) {
	withLedger(t, 1, func(f *backupFleet) {
		editRules := func(edit string) {
			f.does(inLedger("sh", "-c", `sed -i '`+edit+`' "$PGDATA/pg_hba.conf"`)...)
			f.sql("SELECT pg_reload_conf()", "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
		}
		editRules("/replication/s/trust/reject/")
		f.showsProblem("pg_hba.conf rejects replication")
		f.failsWith(1, "pg_hba.conf rejects replication", "volume", "backup", "now", "ledger")
		editRules("/replication/s/reject/scram-sha-256/")
		base := f.backUp("ledger")
		f.storedMoment()
		f.says(1, "leaves out the database's log", "volume", "restore", "ledger", base.ID)

		f.sql("ALTER SYSTEM SET max_slot_wal_keep_size = -1", "SELECT pg_reload_conf()")
		f.showsProblem("set max_slot_wal_keep_size")
		f.says(0, "(0 rows)", inLedger("psql", "-c", "TABLE pg_replication_slots")...)
		f.sql("ALTER SYSTEM RESET ALL", "SELECT pg_reload_conf()", "SET allow_in_place_tablespaces = on",
			"CREATE TABLESPACE extra LOCATION ''")
		f.showsProblem("don't support tablespaces")
		f.sql("DROP TABLESPACE extra")
		f.backUp("ledger")
		f.awaitContinuous()

		f.does("run", write(t, "files.hcl", strings.Replace(filesTask, "pause = false", continuousLine, 1)))
		f.showsProblem("no PostgreSQL answers in the instance")
		f.does("task", "stop", "files")
	})
}

// TestContinuousLosesCluster gets the latest orders back from nothing but the store and the recovery key.
func TestContinuousLosesCluster(t *testing.T) {
	withLedger(t, 1, func(f *backupFleet) {
		key := write(t, "key", f.does("operator", "recovery-key"))
		f.does("operator", "backup", "now")
		orders := f.startOrders()
		f.sql("SELECT pg_switch_wal()")
		awaitOrders(t, orders, 300)
		export := func(flags string) string {
			script := fmt.Sprintf(`set -o pipefail; CUBE_ADDR=%s %s volume backup get %s ledger latest |
			docker run --rm -i --network none -u postgres cube/postgres:1 sh -ec '
				tar -xC /var/lib/postgresql; pg_ctl -t 200 -l /tmp/log start >&2
				psql -Atc "%s"'`, f.servers[0].bind, binary, flags, lastOrder)
			cmd := exec.Command("bash", "-c", script)
			cmd.Stderr = t.Output()
			out, err := cmd.Output()
			f.must(err)
			return string(out)
		}
		checkOrders(t, orders.String(), export(""))
		docker(t, "kill", f.ledgerContainer())
		for _, p := range append(f.clients, f.servers...) {
			p.end(t, syscall.SIGKILL)
		}
		for _, c := range f.containers() {
			docker(t, "rm", "-f", c.ID)
		}
		store := write(t, "store.hcl", f.storeBlock())
		checkOrders(t, orders.String(), export("-settings "+store+" -recovery-key "+key))

		f.clients = nil
		f.servers = []*process{f.startServer(1)}
		f.comesToSay(generous, "", "operator", "backup", "restore", "-yes", "-recovery-key", key, "-settings", store,
			"latest")
		f.join("n2", "127.0.0.12")
		f.does(restoreLedger("-machine-is-off", "n1", "ledger", "latest")...)
		checkOrders(t, orders.String(), f.sql(lastOrder))
		f.checkLedger()
		f.awaitContinuous()
	})
}

// TestContinuousTurnedOff checks that the replication slot goes away, and that the database keeps running.
func TestContinuousTurnedOff(t *testing.T) {
	withLedger(t, 1, func(f *backupFleet) {
		slots := inLedger("psql", "-Atc", "SELECT 'slots: ' || count(*) FROM pg_replication_slots")
		f.says(0, "slots: 1", slots...)
		container := f.ledgerContainer()
		ordinary := write(t, "ledger.hcl", strings.Replace(ledgerTask, continuousLine, "", 1))
		f.says(1, "no longer be continuous", "run", ordinary)
		f.does("run", "-accept-loss", "ledger_ledger", ordinary)
		f.comesToSay(generous, "slots: 0", slots...)
		f.does("run", write(t, "ledger.hcl", ledgerTask))
		f.awaitContinuous()
		without := regexp.MustCompile(`backup \{[^}]*\}`).ReplaceAllString(ledgerTask, "backup = false")
		f.does("run", "-accept-loss", "ledger_ledger", write(t, "ledger.hcl", without))
		f.comesToSay(generous, "slots: 0", slots...)
		if f.ledgerContainer() != container {
			t.Error("the database has restarted")
		}
	})
}
