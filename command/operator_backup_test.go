package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"cube/api"
	"cube/internal/test/cubetest"
)

func TestBackupSaveAndRestore(t *testing.T) {
	t.Chdir(t.TempDir())
	withCluster(t, 0, func(u user) {
		const file = "./latest"
		u.types(0, "operator", "backup", "save", file)
		info, err := os.Stat(file)
		if err != nil || info.Mode().Perm() != 0o600 {
			u.t.Fatalf("%+v, %v", info, err)
		}
		u.shows(fmt.Sprintf("(%d bytes)", info.Size()))
		u.runs(0, fakeTask("web"), "-detach")
		u.types(0, "operator", "backup", "save", "-")
		withWeb := u.stdout.String()

		const restore = "operator backup restore "
		u.refuses(1, map[string]string{
			restore + file:          "this action cannot be undone. Use -yes to confirm in non-interactive mode",
			restore + "-yes .":      "is a directory",
			restore + "-yes latest": "For the file, use ./latest",

			restore + "-yes store/cube-20270104-130000-5e7e850c-0.state":           "Restore it by its name",
			restore + "-yes -without-recovery-key cube-20270104-130000-5e7e850c-0": "needs its recovery key",

			// Neither source stands in for the other.
			restore + "-yes cube-20270104-130000-5e7e850c-0":      "backup block",
			restore + "-yes cube-20270104-130000-5e7e850c-0.snap": "no such file",
		})
		u.refuses(1, map[string]string{restore + "-yes " + file: "this cluster is in use"})

		fresh := cubetest.New(u.t, 1, 0)
		u = user{newTerminal(u.t, fresh.Leader().API()), fresh}
		u.columns, u.rows = 80, 24
		u.stdin.WriteString("n\n")
		u.types(1, "operator", "backup", "restore", "-without-recovery-key", file)
		u.shows("Resume the cluster?")
		u.shows("run 'cube operator resume'")
		u.stdin.WriteString("n\n")
		u.types(1, "operator", "backup", "restore", file)
		u.shows("Replace the state that is on hold")
		u.refuses(1, map[string]string{"status web": "not found"})
		u.stdin.WriteString(withWeb)
		u.types(0, "operator", "backup", "restore", "-without-recovery-key", "-yes", "-")
		u.shows("Resumed the cluster")
		u.types(0, "status", "web")
		u.types(0, "operator", "resume")
		u.shows("not on hold")
	})
}

// otherCluster can't decrypt any snapshot.
type otherCluster struct {
	api.Cluster
	restored []byte
}

const lostWithoutKey = "without its recovery key, you will lose its secrets (db)"

func (c *otherCluster) RestoreSnapshot(_ context.Context, r io.Reader, o api.RestoreOptions, _ api.WriteMeta) error {
	sent, err := io.ReadAll(r)
	if !o.WithoutKey {
		return api.Errorf(api.CodeConflict, lostWithoutKey)
	}
	c.restored = sent
	return err
}

func (*otherCluster) Hold(context.Context) (*api.Hold, error) { return &api.Hold{}, nil }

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
		{"", "n\n", 1, warning, ""},
		{"", "\n", 1, warning, ""},
		{"", "y\n", 0, warning + "Restored backup", "everything"},
		{"-yes", "y\n", 1, lostWithoutKey + ". Use -recovery-key, or use -without-recovery-key", ""},
		{"-yes -without-recovery-key", "", 0, "Restored backup", "everything"},
	} {
		cluster := &otherCluster{}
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

// The snapshot is written to a temporary file and then renamed. As root, this could replace a device such as /dev/null.
func TestSnapshotReplacesOnlyFiles(t *testing.T) {
	p := newTerminal(t, brokenStream{})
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
type brokenStream struct{ api.Cluster }

func (brokenStream) SaveSnapshot(context.Context) (io.ReadCloser, error) {
	return io.NopCloser(io.MultiReader(bytes.NewReader(make([]byte, 100)),
		iotest.ErrReader(errors.New("the connection broke")))), nil
}

func TestInterruptedSnapshotLeavesNoFile(t *testing.T) {
	p := newTerminal(t, brokenStream{})
	dir := t.TempDir()
	p.cube(1, "operator", "backup", "save", filepath.Join(dir, "cube.snap"))
	p.complains("the connection broke")
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
