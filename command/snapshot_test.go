package command

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/iotest"

	"cube/api"
)

func TestSnapshotSaveAndRestore(t *testing.T) {
	c := newFakeCluster()
	c.snapshot = []byte("everything")
	p := newTerminal(t, c)
	file := filepath.Join(t.TempDir(), "cube.snap")
	p.cube(0, "operator", "snapshot", "save", file)
	info, err := os.Stat(file)
	if err != nil || info.Size() != 10 || info.Mode().Perm() != 0o600 {
		t.Fatalf("%+v, %v", info, err)
	}
	p.shows("(10 bytes)")

	p.cube(1, "operator", "snapshot", "restore", file)
	p.complains("this cannot be undone. Use -yes to confirm in non-interactive mode")
	p.columns, p.rows = 80, 24
	p.stdin.WriteString("n\n")
	p.cube(1, "operator", "snapshot", "restore", file)
	p.complains("cancelled, nothing was changed")
	if c.restored != nil {
		t.Fatal("restored although the answer was no")
	}
	p.stdin.WriteString("yes\n")
	p.cube(0, "operator", "snapshot", "restore", file)
	if string(c.restored) != "everything" {
		t.Errorf("restored %q", c.restored)
	}
	p.cube(1, "operator", "snapshot", "restore", "-yes", t.TempDir())
	p.complains("is a directory")
}

func TestSnapshotToStandardOutput(t *testing.T) {
	c := newFakeCluster()
	c.snapshot = []byte("everything")
	p := newTerminal(t, c)
	p.cube(0, "operator", "snapshot", "save", "-")
	if p.stdout.String() != "everything" {
		t.Errorf("stdout: %q", p.stdout.String())
	}
}

// The snapshot is written to a temporary file and then renamed. As root, this could replace a device such as /dev/null.
func TestSnapshotReplacesOnlyFiles(t *testing.T) {
	p := newTerminal(t, newFakeCluster())
	dir := t.TempDir()
	pipe := filepath.Join(dir, "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	p.cube(1, "operator", "snapshot", "save", pipe)
	p.complains("not a regular file. Use - for standard output")
	if info, err := os.Stat(pipe); err != nil || info.Mode().Type() != os.ModeNamedPipe {
		t.Errorf("the pipe is %v now, %v", info, err)
	}
	p.cube(1, "operator", "snapshot", "save", dir)
	p.complains("is a directory")
	p.cube(1, "operator", "snapshot", "save", filepath.Join(dir, "nowhere", "x"))
	p.complains("nowhere/x\": no such file or directory")
}

// brokenStream is a cluster whose snapshots end with an error.
type brokenStream struct{ *fakeCluster }

func (brokenStream) SaveSnapshot(context.Context) (io.ReadCloser, error) {
	return io.NopCloser(io.MultiReader(bytes.NewReader(make([]byte, 100)),
		iotest.ErrReader(errors.New("the connection broke")))), nil
}

func TestInterruptedSnapshotLeavesNoFile(t *testing.T) {
	p := newTerminal(t, brokenStream{newFakeCluster()})
	dir := t.TempDir()
	p.cube(1, "operator", "snapshot", "save", filepath.Join(dir, "cube.snap"))
	p.complains("the connection broke")
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

var _ api.Cluster = brokenStream{}
