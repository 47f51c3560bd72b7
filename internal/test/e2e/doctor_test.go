//go:build integration

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/test/waittest"
)

// findings runs the doctor and returns the exit code, and a line for each subject of each finding.
func (f *fleet) findings() (code int, lines []string) {
	f.t.Helper()
	code, out := f.cube("operator", "doctor", "-json")
	var report api.DoctorReport
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		f.t.Fatalf("%v: %s", err, out)
	}
	for _, finding := range report.Findings {
		for _, s := range finding.Subjects {
			lines = append(lines, fmt.Sprintf("%s %s %s: %s", finding.Severity, finding.Kind, s.Name, s.Detail))
		}
	}
	return code, lines
}

// TestDoctor causes real faults. The machine that runs the test has its own shortcomings, so the test only looks at the
// findings that it causes.
func TestDoctor(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	registry := newRegistry(t)
	image := registry.push("1")
	digest := registry.digest("1")
	pinned := api.ShortImage(image + "@" + digest)
	f := newAlone(t, "127.0.226.1")
	f.does("task", "run", write(t, "jobs.hcl", fmt.Sprintf(
		"task \"pulled\" {\n  image = %q\n}\ntask \"local\" {\n  image = \"cube/hello:1\"\n}\n", image)))

	disk := smallDisk(t, 32)
	n2 := &process{name: "n2", bind: "127.0.226.2", dir: filepath.Join(disk, "data"), log: &lockedBuffer{},
		args: []string{"-client", "-join", "127.0.226.1"}}
	f.clients = append(f.clients, n2)
	n2.start(t)
	waittest.Eventually(f.t, "n2 is ready", generous, func() error { return f.nodesReady(2) })

	faults := []string{
		"error node n2",
		"error data-dir n2: " + filepath.Join(n2.dir, "client") + ": no space left on device",
		"warning file-limit n2: the limit is 256",
		"error image " + pinned + ": job pulled on n1: image " + pinned + " not found",
	}
	has := func(lines []string, prefix string) bool {
		return slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, prefix) })
	}
	_, before := f.findings()
	for _, fault := range append(faults, "error image", "warning image") {
		if has(before, fault) {
			t.Errorf("%q was reported too early: %q", fault, before)
		}
	}
	liveRestore := strings.TrimSpace(docker(t, "info", "--format", "{{.LiveRestoreEnabled}}")) == "true"
	if has(before, "warning live-restore n1") == liveRestore {
		t.Errorf("live restore is %v, but the findings are %q", liveRestore, before)
	}

	registry.content.Delete(digest)
	exhaust(t, filepath.Join(disk, "fill"))
	if err := unix.Prlimit(n2.cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 256, Max: 256}, nil); err != nil {
		t.Fatal(err)
	}
	faults = append(faults, "warning voters", "warning backup", "error data-dir n2: "+disk)
	waittest.Eventually(f.t, "the doctor finds all faults", 100*time.Second, func() error {
		code, lines := f.findings()
		for _, fault := range faults {
			if code != 2 || !has(lines, fault) {
				return fmt.Errorf("exit code %d, want 2 and %q in:\n%s", code, fault, strings.Join(lines, "\n"))
			}
		}
		return nil
	})
	t.Log(f.says(2, "the disk at "+disk+" is full", "operator", "doctor"))

	if err := os.Remove(filepath.Join(disk, "fill")); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("", disk, "", syscall.MS_REMOUNT, "nr_inodes=200"); err != nil {
		t.Fatal(err)
	}
	for i := range 200 {
		_ = os.Mkdir(filepath.Join(disk, fmt.Sprint(i)), 0o700) // fails once the inodes are used up
	}
	f.comesToSay(generous, "On n2, the disk at "+disk+" has no inodes left", "node", "status")
	f.says(255, `unknown check "disks"`, "operator", "doctor", "-ignore", "disks")
}
