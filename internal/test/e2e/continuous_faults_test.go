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
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/waittest"
)

// postgresImage lets the tests try another version, such as the official postgres:18.
func postgresImage() string { return cmp.Or(os.Getenv("CUBE_TEST_POSTGRES"), "cube/postgres:1") }

// TestContinuousBackups takes one database through everything that can happen to its log.
func TestContinuousBackups(t *testing.T) {
	if onMachineWithPostgres(t, postgresImage()) {
		return
	}
	f := newBackupFleet(t, 3)
	f.configureStore()
	f.join("n2", "127.0.0.12")
	afterDrops := f.undoDrops()
	f.says(0, "dropped: true", "volume", "backup", "rehearse", "-at", afterDrops, "ledger", "--", "psql", "-c",
		"SELECT 'dropped: ' || (to_regclass('precious') IS NULL), count(*) FROM early")
	f.does(restoreLedger("-at", afterDrops, "ledger")...)
	f.sql("TABLE early")
	if got := f.sql("SELECT to_regclass('precious'), to_regclass('late'), version()"); !strings.HasPrefix(got, "||") {
		t.Errorf("the second restore has %s", got)
	} else {
		t.Log(got)
	}
	f.awaitContinuous()
	f.does(inLedger("pgbench", "-iq")...)
	f.sql(createOrders)
	for _, step := range []func(){f.logSurvivesFailures, f.ledgerLosesItsNode, f.storeBlocksLog, f.logIsTrimmed,
		f.logIsDamaged, f.logIsRefused, f.ledgerLosesEverything, f.logIsTurnedOff} {
		start := time.Now()
		step()
		f.awaitLedger()
		t.Logf("the step took %s", time.Since(start).Round(time.Second))
	}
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

func (f *backupFleet) awaitLedger() {
	f.t.Helper()
	f.comesToSay(generous, "accepting", inLedger("pg_isready", "-h", "127.0.0.1")...)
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

func (f *backupFleet) checkLedger() {
	f.t.Helper()
	f.says(0, "balanced: true", inLedger("psql", "-c", balancesAddUp)...)
	f.does(inLedger("pg_amcheck", "--install-missing", "--heapallindexed", "postgres")...)
}

// logSurvivesFailures makes sure that the next step restores from a base that is older than all of them.
func (f *backupFleet) logSurvivesFailures() {
	bases := f.backupIDs("ledger")
	f.startOrders()
	leader := f.avoidLeader()
	leader.end(f.t, syscall.SIGKILL)
	leader.start(f.t)
	f.awaitLedger()
	f.storedMoment()
	f.does("task", "restart", "ledger")
	f.startOrders()
	docker(f.t, "kill", f.ledgerContainer())
	f.startOrders()
	_, other := f.ledgerNodes()
	f.does("volume", "move", "-to", other.name, "ledger")
	f.awaitLedger()
	f.storedMoment()
	status := f.does("volume", "status", "ledger")
	if strings.Contains(status, "Gap") || f.backupIDs("ledger") != bases {
		f.t.Errorf("the log has started over:\n%s", status)
	}
}

func (f *backupFleet) ledgerLosesItsNode() {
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

func (f *backupFleet) storeBlocksLog() {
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
	f.failsWith(1, "the log has a gap", restoreLedger("-at", inGap, "ledger")...)
	f.t.Log(f.says(0, "Last Gap", "volume", "status", "ledger"), f.does("volume", "backup", "list"))
	f.sql("ALTER SYSTEM SET max_slot_wal_keep_size = '1GB'", "SELECT pg_reload_conf()")
}

// pieces returns the files of the newest archive, and the number of archives.
func (f *backupFleet) pieces() (newest []string, archives int) {
	folders, _ := filepath.Glob(f.store.Dir + "/volumes/*/log/default/ledger_*/*")
	started, latest := regexp.MustCompile(`\d{8}-\d{6}-\w+$`), ""
	for _, folder := range folders {
		if files, _ := filepath.Glob(folder + "/*"); files != nil {
			archives++
			if started.FindString(folder) > latest {
				newest, latest = files, started.FindString(folder)
			}
		}
	}
	return newest, archives
}

func (f *backupFleet) logIsTrimmed() {
	before, archives := f.pieces()
	f.backUp("ledger")
	f.does("volume", "backup", "expire", "ledger", "all")
	if after, left := f.pieces(); after[0] == before[0] || left != archives-1 {
		f.t.Errorf("%d of %d archives are left, and the newest starts with %s", left, archives, after[0])
	}
	f.does("volume", "backup", "verify", "ledger")
}

func (f *backupFleet) logIsDamaged() {
	f.backUp("ledger") // The previous one has expired.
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
		f.t.Error("a restore that failed has restarted the database")
	}
	f.does(restoreLedger("-at", advice[len(advice)-1], "ledger")...)
	f.checkLedger()
	f.awaitContinuous()
}

func (f *backupFleet) logIsRefused() {
	editRules := func(edit string) {
		f.does(inLedger("sh", "-c", `sed -i '`+edit+`' "$PGDATA/pg_hba.conf"`)...)
		f.sql("SELECT pg_reload_conf()", "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
	}
	editRules("/replication/s/trust/reject/")
	f.showsProblem("pg_hba.conf rejects replication")
	f.failsWith(1, "is good, but not continuous", "volume", "backup", "now", "ledger")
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

	f.does("run", write(f.t, "files.hcl", strings.Replace(filesTask, "pause = false", continuousLine, 1)))
	f.showsProblem("no PostgreSQL answers in the instance")
	f.does("task", "stop", "files")
}

func (f *backupFleet) ledgerLosesEverything() {
	key := write(f.t, "key", f.does("operator", "recovery-key"))
	f.does("operator", "backup", "now")
	orders := f.startOrders()
	f.sql("SELECT pg_switch_wal()")
	awaitOrders(f.t, orders, 300)
	export := func(flags string) string {
		script := fmt.Sprintf(`set -o pipefail; CUBE_ADDR=%s %s volume backup get %s ledger latest |
			docker run --rm -i --network none -u postgres cube/postgres:1 sh -ec '
				tar -xC /var/lib/postgresql; rm "$PGDATA/postmaster.pid"; pg_ctl -t 200 -l /tmp/log start >&2
				psql -Atc "%s"'`, f.servers[0].bind, binary, flags, lastOrder)
		cmd := exec.Command("bash", "-c", script)
		cmd.Stderr = f.t.Output()
		out, err := cmd.Output()
		f.must(err)
		return string(out)
	}
	checkOrders(f.t, orders.String(), export(""))
	docker(f.t, "kill", f.ledgerContainer())
	for _, p := range append(f.clients, f.servers...) {
		p.end(f.t, syscall.SIGKILL)
	}
	for _, c := range f.containers() {
		docker(f.t, "rm", "-f", c.ID)
	}
	store := write(f.t, "store.hcl", f.storeBlock())
	checkOrders(f.t, orders.String(), export("-settings "+store+" -recovery-key "+key))

	f.clients = nil
	f.servers = []*process{f.startServer(1)}
	f.comesToSay(generous, "", "operator", "backup", "restore", "-yes", "-recovery-key", key, "-settings", store,
		"latest")
	f.join("n3", "127.0.0.13")
	f.does(restoreLedger("-machine-is-off", "n1,n2", "ledger", "latest")...)
	checkOrders(f.t, orders.String(), f.sql(lastOrder))
	f.checkLedger()
	f.awaitContinuous()
}

func (f *backupFleet) logIsTurnedOff() {
	slots := inLedger("psql", "-Atc", "SELECT 'slots: ' || count(*) FROM pg_replication_slots")
	f.says(0, "slots: 1", slots...)
	container := f.ledgerContainer()
	ordinary := write(f.t, "ledger.hcl", strings.Replace(ledgerTask, continuousLine, "", 1))
	f.says(1, "no longer be continuous", "run", ordinary)
	f.does("run", "-accept-loss", "ledger_ledger", ordinary)
	f.comesToSay(generous, "slots: 0", slots...)
	f.does("run", write(f.t, "ledger.hcl", ledgerTask))
	f.awaitContinuous()
	f.does("run", "-accept-loss", "ledger_ledger",
		write(f.t, "ledger.hcl", regexp.MustCompile(`backup \{[^}]*\}`).ReplaceAllString(ledgerTask, "")))
	f.comesToSay(generous, "slots: 0", slots...)
	if f.ledgerContainer() != container {
		f.t.Error("the database has restarted")
	}
}
