//go:build integration

package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/waittest"
)

// smallDisk mounts a disk of the given size and unmounts it after the test.
func smallDisk(t *testing.T, mib int) string {
	t.Helper()
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, fmt.Sprintf("size=%dm", mib)); err != nil {
		t.Fatalf("mount a disk of %d MiB on %s (this test must run as root): %v", mib, disk, err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(disk, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return disk
}

// TestLeaderDiskFull fills the leader's disk. The leader must step down, log the reason once, and lose no acknowledged
// writes. Once space is freed, it must catch up without a restart. If it is killed while its disk is full, it must be
// able to start again once there is space.
func TestLeaderDiskFull(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	disks := map[string]string{}
	f := &fleet{t: t}
	for i := 1; i <= 3; i++ {
		p := &process{name: fmt.Sprintf("s%d", i), bind: fmt.Sprintf("127.0.10.%d", i), log: &lockedBuffer{},
			args: []string{"-server", "-bootstrap-expect", "3", "-join", "127.0.10.1", "-join", "127.0.10.2"}}
		disks[p.name] = smallDisk(t, 48)
		p.dir = filepath.Join(disks[p.name], "data")
		f.servers = append(f.servers, p)
		p.start(t)
	}
	t.Cleanup(f.close)
	full := f.leader()
	waittest.Eventually(f.t, "there are three voters", generous, f.voters)
	f.servers = append(slices.DeleteFunc(slices.Clone(f.servers), func(s *process) bool { return s == full }), full)

	acknowledged := 0
	put := func(size int) error {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		source := fmt.Sprintf("task \"j%d\" {\n  image = \"none:1\"\n  meta = { pad = %q }\n  constraint {\n    "+
			"attribute = \"node.name\"\n    value     = \"none\"\n  }\n}\n", acknowledged, strings.Repeat("x", size))
		_, err := f.up().RegisterJobs(ctx, api.Submission{Source: source, FileName: "j.hcl"}, api.WriteMeta{})
		if err == nil {
			acknowledged++
		}
		return err
	}
	if err := put(10); err != nil {
		t.Fatal(err)
	}
	fill := filepath.Join(disks[full.name], "fill")
	exhaust(t, fill)
	waittest.Eventually(f.t, "another server leads", generous, func() error {
		if leader := f.leader(); leader == full {
			return fmt.Errorf("the leader is still %s, although its disk is full", full.name)
		}
		return nil
	})
	waittest.Eventually(f.t, "it has used up its reserve, and sends its nodes elsewhere", generous, func() error {
		for range 20 {
			if err := put(4000); err != nil {
				t.Fatalf("write %d after the leader change: %v", acknowledged, err)
			}
		}
		if _, err := f.api(2).Health(t.Context()); api.CodeOf(err) != api.CodeNoLeader {
			return fmt.Errorf("its health check returns %v", err)
		}
		return nil
	})
	// The message is also sent to servers that ask for its vote.
	if n := strings.Count(full.log.String(), "the disk is full: this server cannot store log"); n != 1 {
		t.Errorf("disk-full error was logged %d times", n)
	}
	select {
	case <-full.done:
		t.Errorf("the server exited: %v", full.err)
	default:
	}

	has := func(i int) error {
		jobs, _, err := f.api(i).ListJobs(t.Context(), api.Query{Stale: true})
		if err != nil || len(jobs) != acknowledged {
			return fmt.Errorf("%s has %d of %d jobs, %v", f.servers[i].name, len(jobs), acknowledged, err)
		}
		return nil
	}
	if err := os.Remove(fill); err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(f.t, "it has caught up", generous, func() error { return has(2) })
	if !strings.Contains(full.log.String(), "disk space is available again") {
		t.Error("recovery from the full disk was not logged")
	}

	exhaust(t, fill)
	full.end(t, syscall.SIGKILL)
	if err := put(10); err != nil {
		t.Errorf("write while the server is down: %v", err)
	}
	full.start(t)
	if err := os.Remove(fill); err != nil {
		t.Fatal(err)
	}
	select {
	case <-full.done: // it may have started before there was space
		if !strings.Contains(tail(full.log.String(), 3), "is full") {
			t.Errorf("exit with %v:\n%s", full.err, tail(full.log.String(), 3))
		}
		full.start(t)
	case <-time.After(3 * time.Second):
	}
	for i := range f.servers {
		waittest.Eventually(f.t, f.servers[i].name+" has all acknowledged jobs", generous, func() error { return has(i) })
	}
}

// TestConsoleRepairsAFullDisk has a task that doesn't run, so that Docker must start a container on the full disk.
func TestConsoleRepairsAFullDisk(t *testing.T) {
	t.Parallel()
	node, disk := bootMachine(t, "vm"), t.TempDir()
	node.sh(t, "mkfs.ext4 -q -m 0 -b 4096 -N 4000 %s 400M; mount -o loop %[1]s %s", write(t, "disk", ""), disk)
	node.disk = filepath.Join(disk, "docker")
	awaitText(t, "Docker's log", "API listen on", node.startDocker(t).String)
	node.sh(t, "cd %s; %s", t.TempDir(), importBusybox)
	a := newSoloAgent(t, node, "127.0.0.1")
	a.dir = filepath.Join(disk, "cube")
	a.boot().says("run "+write(t, "app.hcl", `task "app" {
		image = "cube/busybox:1"
		args  = ["sh", "-c", "touch /data/here; until [ -e /data/junk ]; do sleep 0.2; done; exit 1"]
		volume "data" { destination = "/data" }
		restart { delay = "5m" }
		update { min_healthy_time = "1s" }
	}`), "1 of 1 instances running")

	junk := filepath.Join(filepath.Dir(node.sh(t, "find %s -name here", a.dir)), "junk")
	node.sh(t, "mkdir %s", junk)
	waittest.Eventually(t, "the container is gone", generous, func() error {
		if left := node.sh(t, "docker ps -aq"); left != "" {
			return errors.New("found " + left)
		}
		return nil
	})
	a.end(t, syscall.SIGTERM)
	node.sh(t, "cd %s; seq 4000 | xargs touch 2>/dev/null || true", junk)
	a.boot().says("node status", "has no inodes left")
	node.sh(t, "for i in 1 2 3; do cat /dev/zero >>%s/1 || sync -f %[1]s; done", junk)

	code, out := run(t, node.apiAddress(), "exec", "-fresh", "-write", "app", "--", "rm", "-r", "/data/junk")
	if code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	a.says("status", "1/1")
}

// TestPreviewGivesBackAFullDisk has a preview fill the disk that Cube and Docker share, in each place that it can.
func TestPreviewGivesBackAFullDisk(t *testing.T) {
	t.Parallel()
	node, disk := bootMachine(t, "vm"), t.TempDir()
	node.sh(t, "mkfs.ext4 -q -m 0 -b 4096 %s 300M; mount -o loop %[1]s %s", write(t, "disk", ""), disk)
	node.disk = filepath.Join(disk, "docker")
	awaitText(t, "Docker's log", "API listen on", node.startDocker(t).String)
	node.sh(t, "cd %s; %s", t.TempDir(), importBusybox)
	a := newSoloAgent(t, node, "127.0.0.1")
	a.dir = filepath.Join(disk, "cube")
	task := func(script string) string {
		return write(t, "app.hcl", fmt.Sprintf(`task "app" {
			image = "cube/busybox:1"
			args  = ["sh", "-c", "trap : TERM; %s; sleep 999"]
			kill_timeout = "5m"
			config { log_max_size = "1000GiB" }
			volume "data" { destination = "/data" }
			ephemeral_disk { destination = "/scratch" }
			update { min_healthy_time = "1s" }
		}`, script))
	}
	a.boot().says("run "+task("true"), "1 of 1 instances running")
	production := node.sh(t, "docker ps -q")
	a.says("namespace set review -previews 10 -preview-domain pr.test", "up to 10")

	for i, flood := range []string{"cat /dev/zero >/data/x", "cat /dev/zero >/scratch/x", "cat /dev/zero >>/etc/hosts",
		"cat /dev/zero"} {
		a.says(fmt.Sprint("run -detach -namespace review -preview ", i, " ", task(flood)), "review--")
		a.says(fmt.Sprint("namespace status review--", i), "= deleted, because a disk")
		waittest.Eventually(t, "the space is back after "+flood, generous, func() error {
			free := node.sh(t, "df -m --output=avail %s | tail -n 1", disk)
			if mib, _ := strconv.Atoi(strings.TrimSpace(free)); mib < 150 {
				return errors.New(free + " MiB are free")
			}
			return nil
		})
	}
	if got := node.sh(t, "docker ps -aq"); got != production {
		t.Errorf("got the containers %q, want only production's %q", got, production)
	}
}

// TestOnlyServerDiskFull repairs a full disk with Cube's own commands, while a program takes all room that is freed.
func TestOnlyServerDiskFull(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	disk := smallDisk(t, 128)
	p := &process{name: "n1", bind: "127.0.179.1", dir: filepath.Join(disk, "data"), log: &lockedBuffer{},
		args: []string{"-server", "-client"}}
	f := &fleet{t: t, servers: []*process{p}}
	p.start(t)
	t.Cleanup(f.close)
	waittest.Eventually(t, "the node is ready", generous, func() error { return f.nodesReady(1) })
	f.does("run", "-timeout=2m", taskFile(t, "web", "cube/hello:1"))

	// The secrets outgrow the blocks that raft.db and the audit log happen to have left.
	for i := range 40 {
		exhaust(t, filepath.Join(disk, fmt.Sprint("fill", i)))
		f.setSecret(0, fmt.Sprint("s", i), strings.Repeat(rand.Text(), 500))
	}
	f.comesToSay(generous, "On n1, the disk at "+disk+" is full", "node", "status")
	f.does("logs", "web")
	f.does("exec", "web", "--", "/hello", "-listen", "none", "-exit-after", "0s")
	f.does("task", "stop", "-purge", "web")
	if _, out := f.cube("cluster", "status"); strings.Count(out, "Disk is full") != 1 {
		t.Errorf("want one problem for the server and its node:\n%s", out)
	}

	fillers, _ := filepath.Glob(filepath.Join(disk, "fill*"))
	for _, file := range fillers {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	f.does("run", "-timeout=2m", taskFile(t, "web", "cube/hello:1"))
}

// TestAttackAuditDiskFull fills a disk that only holds the audit log.
func TestAttackAuditDiskFull(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	disk := smallDisk(t, 1)
	f := newAlone(t, "127.0.178.1")
	server := f.servers[0]
	server.end(t, syscall.SIGTERM)
	audit := filepath.Join(server.dir, "server", "audit")
	if err := errors.Join(os.MkdirAll(audit, 0o700), os.CopyFS(disk, os.DirFS(audit)), os.RemoveAll(audit),
		os.Symlink(disk, audit)); err != nil {
		t.Fatal(err)
	}
	server.start(t)
	f.comesToSay(generous, "No secrets", "secret", "list")
	f.setSecret(0, "db", "hunter2")
	f.does("run", "-timeout=2m", taskFile(t, "web", "cube/hello:1"))

	fill := filepath.Join(disk, "fill")
	exhaust(t, fill)
	const refusal = "cannot write its audit log"
	download := func(path string) error {
		body, err := f.api(0).Download(t.Context(), path)
		if err != nil {
			return err
		}
		return body.Close()
	}
	// The file's last block has room for a few more entries.
	waittest.Eventually(f.t, "reading a secret is refused", generous, func() error {
		if err := download("/v1/secrets/db/value"); !strings.Contains(fmt.Sprint(err), refusal) {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
	_, execErr := f.api(0).Exec(t.Context(), f.of("web")[0].ID, api.ExecRequest{Command: []string{"/hello"}})
	for what, err := range map[string]error{"exec": execErr, "snapshot": download("/v1/operator/snapshot")} {
		if !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("%s: got %v", what, err)
		}
	}
	f.does("task", "scale", "-detach", "web", "2")
	f.agree("web", 2, generous)

	if err := os.Remove(fill); err != nil {
		t.Fatal(err)
	}
	f.comesToSay(generous, "hunter2", "secret", "get", "db")
	f.says(0, "job.scale", "audit")
	f.does("audit", "verify")
}
