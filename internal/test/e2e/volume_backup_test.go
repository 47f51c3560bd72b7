//go:build integration && rclone

package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/agent/server/storage/backup/s3test"
	"cube/internal/test/waittest"
)

// TestVolumeBackups backs up volumes to S3 while things fail. Its two clusters need the whole machine, so they only run
// in parallel with each other.
func TestVolumeBackups(t *testing.T) {
	t.Run("files", func(t *testing.T) {
		if onOwnMachine(t) {
			return
		}
		f := newBackupFleet(t, 3)
		f.configureStore()
		f.backUpFiles()
		f.storeRefusesBackups()
		f.leaderDiesInBackup(http.MethodPut)
		f.leaderDiesInBackup(http.MethodDelete) // Only a prune deletes data.
		f.readWithPlainRestic()
		f.damageBackup()
		f.restoreFiles()
		f.directoryFillsUp()
	})
	t.Run("databases", func(t *testing.T) {
		if onMachineWithPostgres(t, "cube/postgres:1") {
			return
		}
		f := newBackupFleet(t, 1)
		f.failsWith(1, "has no store for backups", "run", f.sqliteFile(longPause))
		f.says(1, "not found", "task", "status", "lite")
		f.configureStore()
		f.does("run", f.sqliteFile(longPause))
		f.does("run", "-detach", write(t, "pg.hcl", postgresTask))
		f.awaitFirstBackup("lite")
		f.awaitFirstBackup("pg")
		f.dumpsFail()
		f.pausesFail()
		f.nodeAttacksStore()
		f.databasesLoseTheirNode()
		f.purgeLeavesLastBackup()
		f.undoDrops()
		f.restoreBusyBase(1)
	})
}

const filesTask = `task "files" {
  image          = "cube/hello:1"
  args           = ["-listen", "none"]
  shutdown_delay = "0s"
  volume "files" {
    destination = "/v"
    backup {
      keep  = 1
      pause = false
    }
  }
  update { min_healthy_time = "0s" }
}`

const changeFiles = "head -c 4M /dev/urandom >random"

func (f *backupFleet) backUpFiles() {
	n1 := f.clients[0]
	f.does("run", write(f.t, "files.hcl", filesTask))
	f.failsWith(1, "the volume is empty", "volume", "backup", "now", "files")
	f.inVolume(n1, "files", changeFiles+`
		mkdir -m 1777 empty; mkfifo pipe; ln -s /etc/passwd link; echo precious >note; ln note twin
		chown -h 12:34 . note link; chmod 4751 note; chmod 2750 .; touch -d 2001-02-03 note`)
	for _, name := range []string{".", "note"} {
		f.must(syscall.Setxattr(filepath.Join(n1.volume("files"), name), "user.color", []byte("red"), 0))
	}
	f.backUp("files")
	if b := f.backUp("files"); b.Size < 4<<20 || b.Added > 16<<10 {
		f.t.Errorf("an unchanged volume of %d bytes has added %d bytes", b.Size, b.Added)
	}
}

func (f *backupFleet) storeRefusesBackups() {
	defer f.keepsStore("files")()
	f.inVolume(f.clients[0], "files", changeFiles)
	accept := f.intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		http.Error(w, "<Error><Code>InvalidAccessKeyId</Code></Error>", http.StatusForbidden)
		return true
	})
	f.failsWith(1, "check the keys in the backup block", "volume", "backup", "now", "files")
	accept()

	defer f.intercept(func(w http.ResponseWriter, r *http.Request) bool {
		full := r.Method == http.MethodPut && r.ContentLength > 1<<20
		if full {
			refuseUpload(w, r)
		}
		return full
	})()
	f.failsWith(1, "StorageFull", "volume", "backup", "now", "files")
	f.showsProblem("StorageFull")
}

// leaderDiesInBackup kills the leader at its first request for a pack with the given method.
func (f *backupFleet) leaderDiesInBackup(method string) {
	leader := f.avoidLeader()
	f.inVolume(f.clients[0], "files", changeFiles)
	f.does("volume", "backup", "expire", "files", "all")
	f.killDuring(leader, func(r *http.Request) bool {
		return isPackRequest(r, method) && len(f.stored("files", "locks/*")) > 0
	}, "volume", "backup", "now", "files")
	leader.start(f.t)
	f.comesToSay(150*time.Second, "Backed up", "volume", "backup", "now", "files") // The node must find the new leader.
	f.does("volume", "backup", "expire", "files", "all")
	f.does("volume", "backup", "verify", "files")
	if left := append(f.stored("files", "snapshots/*"), f.stored("files", "locks/*")...); len(left) != 1 {
		f.t.Errorf("want one snapshot and no lock, got %q", left)
	}
}

func (f *backupFleet) readWithPlainRestic() {
	keys := fmt.Sprintf("AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s", s3test.KeyID, s3test.Secret)
	got := f.inVolume(f.clients[0], "files", fmt.Sprintf("%s%s restic -q --no-cache --cacert %s "+
		"dump latest /note", f.does("volume", "backup", "password", "files"), keys, f.caFile))
	if got != "precious\n" {
		f.t.Errorf("restic has read %q", got)
	}
	f.says(0, "precious", "volume", "backup", "get", "files", "latest", "note")
	f.failsWith(1, "has no file", "volume", "backup", "get", "files", "latest", "nothing")

	other := &fleet{t: f.t, servers: []*process{f.startServer(9)}}
	defer other.servers[0].end(f.t, syscall.SIGKILL)
	other.comesToSay(generous, "", "operator", "recovery-key")
	f.failsWith(1, "belongs to another cluster", "volume", "backup", "password", "-recovery-key",
		write(f.t, "key", other.does("operator", "recovery-key")), filepath.Dir(f.stored("files", "config")[0]))
}

func (f *backupFleet) damageBackup() {
	defer f.keepsFiles()()
	flip := func() {
		for _, pack := range f.stored("files", "data/*/*") {
			data, err := os.ReadFile(pack)
			f.must(err)
			if len(data) > 100<<10 { // The small packs hold directories, whose damage is easier to find.
				data[len(data)/2] ^= 1
				f.must(os.WriteFile(pack, data, 0o600))
			}
		}
	}
	flip()
	f.failsWith(1, "damaged: the content of pack", "volume", "backup", "verify", "files")
	f.showsProblem("damaged")
	awaitText(f.t, "the webhook", "damaged", f.messages.String)
	f.failsWith(2, "damaged", "volume", "restore", "-accept-loss", "files_files", "files", f.backupIDs("files"))
	flip()
	f.does("volume", "backup", "verify", "files")
}

func (f *backupFleet) restoreFiles() {
	want, unchanged := f.describeFiles(f.clients[0]), f.keepsFiles()
	n2 := f.join("n2", "127.0.0.12")
	disk := n2.volume("")
	f.must(os.MkdirAll(disk, 0o711), syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=1m,mode=711"))
	f.failsWith(1, "-accept-loss files_files", "volume", "restore", "-to", "n2", "files", "latest")
	restore := []string{"volume", "restore", "-accept-loss", "files_files", "-to", "n2", "files", "latest"}
	f.failsWith(2, "disk", restore...)
	if left := f.inVolume(n2, "", "ls -A"); left != "" {
		f.t.Errorf("the failed restore has left %s", left)
	}
	unchanged()
	f.must(syscall.Unmount(disk, syscall.MNT_DETACH))

	wantRestored := func(target string) {
		f.agree("files", 1, generous)
		if got := f.describeFiles(n2); got != want {
			f.t.Errorf("restored to %s:\n%s\nwant:\n%s", target, got, want)
		}
	}
	leader := f.avoidLeader()
	if f.killDuring(leader, func(r *http.Request) bool { return isPackRequest(r, http.MethodGet) }, restore...) != 0 {
		f.t.Fatal("the restore has not survived its leader")
	}
	leader.start(f.t)
	wantRestored("a new volume")
	f.inVolume(n2, "files", "rm twin; touch extra; chown 0:0 .; chmod 777 .")
	f.does(restore...)
	wantRestored("an existing volume")
}

func (f *backupFleet) directoryFillsUp() {
	disk := smallDisk(f.t, 7) // for one backup, but not for two
	f.applySettings(directoryStore(disk), "-accept-loss", f.storeAddress(), "-accept-loss", "notify/ops")
	good := f.backUp("files")
	f.inVolume(f.clients[1], "files", changeFiles)
	f.failsWith(1, "no space left", "volume", "backup", "now", "files")
	f.says(0, "precious", "volume", "backup", "get", "files", good.ID, "note")
	f.must(os.WriteFile(filepath.Join(disk, "free"), make([]byte, 1<<20), 0o600)) // The attempt has left nothing.
}

// describeFiles returns the content and metadata of a node's volume "files".
func (f *backupFleet) describeFiles(node *process) string {
	text := f.inVolume(node, "files", `stat -c '%A %u:%g' .; cksum random note
		find . -mindepth 1 -printf '%p %M %U:%G %n %T@ %l\n' | sort`)
	for _, name := range []string{".", "note"} {
		color := make([]byte, 3)
		_, err := syscall.Getxattr(filepath.Join(node.volume("files"), name), "user.color", color)
		text += fmt.Sprintln(name, string(color), err)
	}
	return text
}

// keepsFiles returns a function that checks that n1 still has the same files, and runs the same container.
func (f *backupFleet) keepsFiles() func() {
	files, containers := f.describeFiles(f.clients[0]), f.running()
	return func() {
		f.t.Helper()
		now, running := f.describeFiles(f.clients[0]), f.running()
		if now != files || !slices.Equal(running, containers) {
			f.t.Errorf("got:\n%s%v\nwant:\n%s%v", now, running, files, containers)
		}
	}
}

const longPause = `max_pause = "5m"`

// With little memory and a short log, PostgreSQL keeps writing to its tables while they are copied.
const postgresTask = `task "pg" {
  image = "cube/postgres:1"
  args  = ["-c", "max_wal_size=32MB", "-c", "min_wal_size=32MB", "-c", "shared_buffers=1MB"]
  env   = { POSTGRES_PASSWORD = "pony", PGUSER = "postgres" }
  volume "pg" {
    destination = "/var/lib/postgresql"
    backup { ` + longPause + ` }
  }
  resources { memory = 512 }
  update { min_healthy_time = "0s" }
}`

// sqliteWriter moves money between random accounts, so the balances always add up to zero.
const sqliteWriter = `
import random, sqlite3, time
db = sqlite3.connect("/v/db", timeout=100)
db.executescript("""PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 20; PRAGMA synchronous = OFF;
  CREATE TABLE IF NOT EXISTS accounts (id PRIMARY KEY, balance, note UNIQUE)""")
while True:
  with db:
    for amount in [1, -1] * 5:
      db.execute("""INSERT INTO accounts VALUES (?, ?, randomblob(500)) ON CONFLICT (id)
        DO UPDATE SET balance = balance + excluded.balance, note = excluded.note""", (random.randrange(5000), amount))
  time.sleep(0.02)
`

const sqliteCheck = `
import sqlite3
db = sqlite3.connect("/v/db", timeout=100)
print(db.execute("SELECT (SELECT * FROM pragma_integrity_check), sum(balance), count(*) > 0 FROM accounts").fetchall(),
  db.execute("SELECT * FROM marker").fetchall())
`

func (f *backupFleet) sqliteFile(policy string) string {
	return write(f.t, "lite.hcl", fmt.Sprintf(`task "lite" {
  image = "cube/postgres:1"
  args  = ["python3", "-c", %q]
  kill_timeout = "1s"
  ephemeral_disk { destination = "/var/lib/postgresql" }
  volume "lite" {
    destination = "/v"
    backup {
      keep = 1
      %s
    }
  }
  update { min_healthy_time = "0s" }
}`, sqliteWriter, policy))
}

func (f *backupFleet) dumpsFail() {
	dumpWith := func(script string) { f.does("run", f.sqliteFile(fmt.Sprintf(`command = ["sh", "-c", %q]`, script))) }
	dumpWith("echo all rows")
	f.backUp("lite")
	defer f.keepsStore("lite")()
	dumpWith("head -c 30M /dev/urandom; echo connection lost >&2; exit 3") // enough for restic to upload a part
	f.failsWith(1, "exit code 3: connection lost", "volume", "backup", "now", "lite")
	f.showsProblem("exit code 3")
	awaitText(f.t, "the webhook", "exit code 3", f.messages.String)
	dumpWith("true")
	f.failsWith(1, "the dump is empty", "volume", "backup", "now", "lite")
	f.says(0, "all rows", "volume", "backup", "get", "lite", "latest")
}

func (f *backupFleet) pausesFail() {
	n1, before := f.clients[0], f.running()
	resumed := func() error {
		if now := f.running(); !slices.Equal(now, before) {
			return fmt.Errorf("running: %v, want %v", now, before)
		}
		return nil
	}
	f.does("run", f.sqliteFile(`max_pause = "1ms"`))
	f.failsWith(1, "exceeded max_pause", "volume", "backup", "now", "lite")
	waittest.Eventually(f.t, "the task is resumed", 50*time.Second, resumed)

	f.does("run", f.sqliteFile(longPause))
	f.killInPause(n1)
	waittest.Eventually(f.t, "the guard resumes the task", 100*time.Second, resumed)
	docker(f.t, "pause", before[0].ID, before[1].ID) // as if the guard had died too
	n1.start(f.t)
	waittest.Eventually(f.t, "the agent resumes the tasks", generous, func() error {
		return errors.Join(resumed(), f.nodesReady(1))
	})
}

// killInPause prolongs the pause with a lease on a new file, which blocks whoever opens that.
func (f *backupFleet) killInPause(node *process) {
	leased, err := os.Create(filepath.Join(node.volume("lite"), "leased"))
	f.must(err)
	defer os.Remove(leased.Name())
	defer leased.Close()
	f.backUp("lite") // The next backup only copies the changes, and opens no file before its pause.
	_, err = leased.WriteString("new")
	f.must(err)
	_, err = unix.FcntlInt(leased.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
	f.must(err)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		f.cube("volume", "backup", "now", "lite")
	}()
	waittest.Eventually(f.t, "the task is paused", generous, func() error {
		if strings.TrimSpace(docker(f.t, "ps", "-q", "--filter", "status=paused")) == "" {
			return errors.New("it is running")
		}
		return nil
	})
	node.end(f.t, syscall.SIGKILL)
	<-ended
}

// purgeLeavesLastBackup purges a job whose backup command can then no longer run.
func (f *backupFleet) purgeLeavesLastBackup() {
	f.does("run", f.sqliteFile(`command = ["echo", "rows"]`))
	f.inVolume(f.clients[1], "lite", "echo last words >note")
	f.does("task", "stop", "-purge", "lite")
	f.comesToSay(generous, "last words", "volume", "backup", "get", "lite", "latest", "note")
}

// nodeAttacksStore sends requests of its own with the token of the node's restic.
func (f *backupFleet) nodeAttacksStore() {
	own := f.backUp("lite").ID
	defer f.keepsStore("lite")()
	foreign, err := filepath.Rel(filepath.Dir(f.stored("lite", "config")[0]), f.stored("pg", "config")[0])
	f.must(err)
	for method, path := range map[string]string{http.MethodDelete: "snapshots/" + own, http.MethodGet: foreign} {
		stop := f.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			if isPackRequest(r, http.MethodPut) {
				attack := exec.Command("sh", "-c", `curl -fsS --path-as-is -X $0 \
					"$(grep -ahso 'http://cube:[^/]*/' /proc/*/environ | head -n 1)$1"`, method, path)
				if out, err := attack.CombinedOutput(); err == nil {
					f.t.Errorf("%s %s has succeeded: %q", method, path, out)
				}
			}
			return false
		})
		f.failsWith(1, "the leader refused a request", "volume", "backup", "now", "lite")
		stop()
	}
}

func (f *backupFleet) databasesLoseTheirNode() {
	in := func(job string, command ...string) []string {
		return append([]string{"task", "exec", job, "--"}, command...)
	}
	f.comesToSay(generous, "accepting", in("pg", "pg_isready", "-h", "127.0.0.1")...)
	f.does(in("pg", "pgbench", "-iq")...)
	load := exec.CommandContext(f.t.Context(), binary, in("pg", "pgbench", "-n", "-R", "200", "-T", "900")...)
	load.Env = append(os.Environ(), "CUBE_ADDR="+f.up().Address())
	f.must(load.Start())
	go load.Wait() // It ends with the node.
	f.comesToSay(generous, "balanced: true", in("pg", "psql", "-c", balancesAddUp)...)
	f.does(in("lite", "python3", "-c",
		`import sqlite3; sqlite3.connect("/v/db", timeout=100).execute("CREATE TABLE marker AS SELECT 'old'")`)...)
	for _, volume := range []string{"pg", "lite"} {
		if b := f.backUp(volume); b.Paused == 0 {
			f.t.Errorf("the backup has paused nothing: %+v", b)
		}
	}
	f.says(0, "pgbench", in("pg", "psql", "-c", "SELECT application_name FROM pg_stat_activity")...)

	// PostgreSQL dies with the node. SQLite's writer goes on, although the operator says that it is off.
	n1 := f.clients[0]
	f.join("n2", "127.0.0.12")
	n1.end(f.t, syscall.SIGKILL)
	postgres := f.of("pg")[0].ID
	docker(f.t, "kill", strings.TrimSpace(docker(f.t, "ps", "-q", "--filter", "label=cube.alloc="+postgres)))
	f.comesToSay(generous, ", down)", "volume", "list")
	f.failsWith(1, "-machine-is-off n1", "volume", "restore", "-accept-loss", "pg_pg", "pg", "latest")
	f.does("volume", "restore", "-machine-is-off", "n1", "-accept-loss", "pg_pg", "-to", "n2", "pg", "latest")
	f.does("volume", "restore", "-machine-is-off", "n1", "-accept-loss", "lite_lite", "lite", "latest")
	f.comesToSay(generous, "balanced: true", in("pg", "psql", "-c", balancesAddUp)...)
	f.comesToSay(generous, "[('ok', 0, 1)] [('old',)]", in("lite", "python3", "-c", sqliteCheck)...)

	const lastStart = "stat -c %y 15/docker/postmaster.opts"
	before, n2 := f.inVolume(n1, "pg", lastStart), f.nodeID("n2")
	n1.start(f.t)
	waittest.Eventually(f.t, "n1 is back, and runs nothing", generous, func() error {
		if now := f.running(); len(now) != 2 || now[0].Node != n2 || now[1].Node != n2 {
			return fmt.Errorf("running: %v", now)
		}
		return f.nodesReady(2)
	})
	f.showsProblem("second copy")
	if b := f.backUp("lite"); b.NodeName != "n2" {
		f.t.Errorf("backed up the old copy: %+v", b)
	}
	if f.inVolume(n1, "pg", lastStart) != before {
		f.t.Error("PostgreSQL has started on its old copy")
	}
}
