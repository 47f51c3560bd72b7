package raftnode

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/fsm"
)

// TestDamagedDirectories damages a data directory in many ways. A server that has lost data must not start.
func TestDamagedDirectories(t *testing.T) {
	db := func(dir string) string { return filepath.Join(dir, raftFile) }
	tests := []struct {
		name   string
		id     string
		damage func(dir string) error
		want   string
	}{
		{"empty raft.db", "s1", func(dir string) error { return os.Truncate(db(dir), 0) }, "the file is empty"},
		{"no raft.db", "s1", func(dir string) error { return os.Remove(db(dir)) }, "the file is missing"},
		{"half of raft.db", "s1", func(dir string) error {
			info, err := os.Stat(db(dir))
			if err != nil {
				return err
			}
			return os.Truncate(db(dir), info.Size()/2)
		}, "raft.db"},
		{"first kilobyte of raft.db", "s1", func(dir string) error { return os.Truncate(db(dir), 1024) },
			"raft.db"},
		{"zeros in raft.db", "s1", func(dir string) error {
			return os.WriteFile(db(dir), make([]byte, 1<<20),
				0o600)
		}, "is corrupt"},
		{"text in raft.db", "s1", func(dir string) error {
			return os.WriteFile(db(dir), bytes.Repeat([]byte("no database "), 10_000), 0o600)
		}, "is corrupt"},
		{"raft.db of a new server", "s1", func(dir string) error {
			os.Remove(db(dir))
			b, err := openBolt(db(dir), false)
			if err != nil {
				return err
			}
			return b.Close()
		}, "emptied or replaced"},
		{"older raft.db of the same server", "s1", func(dir string) error {
			b, err := openBolt(db(dir), false)
			if err != nil {
				return err
			}
			return errors.Join(b.DeleteRange(5, 1000), b.Close())
		}, "the log ends at index 4"},
		{"raft.db of another server", "s1", func(dir string) error {
			b, err := openBolt(db(dir), false)
			if err != nil {
				return err
			}
			return errors.Join(b.Set(serverKey, []byte("s2")), b.Close())
		}, "belongs to server s2"},
		{"directory of another server", "s2", func(string) error { return nil }, "belongs to server s1"},
		{"no marker", "s1", func(dir string) error { return os.Remove(filepath.Join(dir, markerFile)) },
			markerFile + " is missing"},
		{"marker of a newer version", "s1", func(dir string) error {
			return (&marker{Format: formatVersion + 1, ServerID: "s1"}).write(dir)
		}, "newer version"},
		{"marker without state versions", "s1", (&marker{Format: 1}).write, "before commit 21961ab5"},
		{"rules from before the first release", "s1",
			(&marker{Format: formatVersion, StateVersions: []string{"1.1.1-other"}}).write, "before commit 21961ab5"},
		{"other rules", "s1",
			(&marker{Format: formatVersion, StateVersions: []string{fsm.StateVersion(1), "2.2.2-other"},
				Build: "Cube 7"}).write,
			"Install Cube 7 again"},
		{"newer rules", "s1",
			(&marker{Format: formatVersion, StateVersions: strings.Split(fsm.StateVersions()+",next", ",")}).write,
			"newer version of Cube (state version next,"},
		{"invalid marker", "s1", func(dir string) error {
			return os.WriteFile(filepath.Join(dir, markerFile), []byte(`{"Format":`), 0o600)
		}, "is corrupt"},
	}
	pristine := t.TempDir()
	used(t, pristine, "s1")
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS(pristine)); err != nil {
				t.Fatal(err)
			}
			if err := test.damage(dir); err != nil {
				t.Fatal(err)
			}
			n, err := Open(config(dir, test.id))
			if err == nil {
				n.Close()
				t.Fatal("Open succeeded")
			}
			if !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "\n") ||
				!strings.Contains(err.Error(), dir) {
				t.Errorf("want one line that names the directory and says %q, got: %v", test.want, err)
			}
		})
	}
}

// TestDamagedPages damages each page of raft.db in turn. Some pages are unused. For all others, the server must return
// a single-line error saying that the file is damaged. A fault would kill the test binary.
func TestDamagedPages(t *testing.T) {
	pristine := t.TempDir()
	used(t, pristine, "s1")
	whole, err := os.ReadFile(filepath.Join(pristine, raftFile))
	if err != nil {
		t.Fatal(err)
	}
	size := os.Getpagesize()
	fill := func(with byte) []byte { return bytes.Repeat([]byte{with}, size) }
	refused := 0
	for at := 0; at < len(whole); at += size {
		flags := bytes.Clone(whole[at : at+size])
		flags[8] ^= 3 // swap branch and leaf
		many := bytes.Clone(whole[at : at+size])
		many[10], many[11] = 0xff, 0x7f
		for what, page := range map[string][]byte{
			"zeros": fill(0), "ones": fill(0xff), "another page": whole[(at+3*size)%len(whole):][:size],
			"another kind": flags, "many elements": many,
		} {
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS(pristine)); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(dir, raftFile), slices.Concat(whole[:at], page, whole[at+size:]),
				0o600); err != nil {
				t.Fatal(err)
			}
			n, err := Open(config(dir, "s1"))
			if err == nil {
				n.Close() // this may fail if the log is damaged
				continue
			}
			refused++
			if !strings.Contains(err.Error(), raftFile) || strings.Contains(err.Error(), "\n") {
				t.Errorf("page %d of %s: want one line that names the file, got: %v", at/size, what, err)
			}
		}
	}
	if refused < 10 {
		t.Errorf("only %d damaged files were rejected", refused)
	}
}

func TestDirectoryIsLocked(t *testing.T) {
	dir := t.TempDir()
	live(t, dir, "s1", func(*Node) {
		if _, err := Open(config(dir, "s1")); api.CodeOf(err) != api.CodeConflict ||
			!strings.Contains(err.Error(), "in use") {
			t.Errorf("second server in the same directory: got error %v", err)
		}
	})
	used(t, dir, "s1") // works only if the lock was released
}

// TestInterruptedFirstStart simulates a crash between the creation of raft.db and of the marker.
func TestInterruptedFirstStart(t *testing.T) {
	dir := t.TempDir()
	b, err := openBolt(filepath.Join(dir, raftFile), false)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(b.Set(serverKey, []byte("s1")), b.Close()); err != nil {
		t.Fatal(err)
	}
	used(t, dir, "s1")
}

func TestUnfinishedSnapshotIsDeleted(t *testing.T) {
	dir := t.TempDir()
	unfinished := filepath.Join(dir, "snapshots", "2-9-1.tmp")
	if err := os.MkdirAll(unfinished, 0o700); err != nil {
		t.Fatal(err)
	}
	s, err := openStore(dir, "s1", true, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	if _, err := os.Stat(unfinished); err == nil {
		t.Error("the directory still exists")
	}
}
