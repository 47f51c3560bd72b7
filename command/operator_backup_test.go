package command

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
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
	p.cube(0, "operator", "backup", "save", file)
	info, err := os.Stat(file)
	if err != nil || info.Size() != 10 || info.Mode().Perm() != 0o600 {
		t.Fatalf("%+v, %v", info, err)
	}
	p.shows("(10 bytes)")

	p.cube(1, "operator", "backup", "restore", file)
	p.complains("this action cannot be undone. Use -yes to confirm in non-interactive mode")
	p.columns, p.rows = 80, 24
	p.stdin.WriteString("n\n")
	p.cube(1, "operator", "backup", "restore", file)
	p.complains("cancelled, nothing was changed")
	if c.restored != nil {
		t.Fatal("restored although the answer was no")
	}
	p.stdin.WriteString("yes\n")
	p.cube(0, "operator", "backup", "restore", file)
	if string(c.restored) != "everything" {
		t.Errorf("restored %q", c.restored)
	}
	p.cube(1, "operator", "backup", "restore", "-yes", t.TempDir())
	p.complains("is a directory")
}

// otherCluster can't decrypt any snapshot.
type otherCluster struct{ *fakeCluster }

const lostWithoutKey = "without its recovery key, you will lose its secrets (db)"

func (c otherCluster) RestoreSnapshot(ctx context.Context, r io.Reader, o api.RestoreOptions, w api.WriteMeta) error {
	if !o.WithoutKey {
		io.Copy(io.Discard, r)
		return api.Errorf(api.CodeConflict, lostWithoutKey)
	}
	return c.fakeCluster.RestoreSnapshot(ctx, r, o, w)
}

func TestRestoreWithoutKeyAsksFirst(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cube.snap")
	if err := os.WriteFile(file, []byte("everything"), 0o600); err != nil {
		t.Fatal(err)
	}
	const warning = "Warning: " + lostWithoutKey + ". If you have the key, use -recovery-key.\n" +
		"Restore the backup without the key? [y/N] "
	for _, c := range []struct {
		flags, typed   string
		code           int
		want, restored string
	}{
		{"", "y\nn\n", 1, warning, ""},
		{"", "y\n\n", 1, warning, ""},
		{"", "y\ny\n", 0, warning + "Restored backup", "everything"},
		{"-yes", "y\n", 1, lostWithoutKey + ". Use -recovery-key, or use -without-recovery-key", ""},
		{"-yes -without-recovery-key", "", 0, "Restored backup", "everything"},
	} {
		cluster := otherCluster{newFakeCluster()}
		p := newTerminal(t, cluster)
		p.columns, p.rows = 80, 24
		p.meta.Stdin = iotest.OneByteReader(strings.NewReader(c.typed)) // a terminal never delivers two lines at once
		p.cube(c.code, append(strings.Fields("operator backup restore "+c.flags), file)...)
		out := p.stdout.String() + p.stderr.String()
		if !strings.Contains(out, c.want) || string(cluster.restored) != c.restored {
			t.Errorf("%+v: restored %q, and printed:\n%s", c, cluster.restored, out)
		}
	}
}

func TestSnapshotToStandardOutput(t *testing.T) {
	c := newFakeCluster()
	c.snapshot = []byte("everything")
	p := newTerminal(t, c)
	p.cube(0, "operator", "backup", "save", "-")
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
	p.cube(1, "operator", "backup", "save", pipe)
	p.complains("not a regular file. Use - for standard output")
	if info, err := os.Stat(pipe); err != nil || info.Mode().Type() != os.ModeNamedPipe {
		t.Errorf("the pipe is %v now, %v", info, err)
	}
	p.cube(1, "operator", "backup", "save", dir)
	p.complains("is a directory")
	p.cube(1, "operator", "backup", "save", filepath.Join(dir, "nowhere", "x"))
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
	p.cube(1, "operator", "backup", "save", filepath.Join(dir, "cube.snap"))
	p.complains("the connection broke")
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

var _ api.Cluster = brokenStream{}
