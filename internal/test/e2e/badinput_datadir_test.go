//go:build integration

package e2e

import (
	"cmp"
	"crypto/sha256"
	bits "encoding/binary"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"cube/api"
	"cube/internal/protocol/identity"
	"cube/internal/test/waittest"
)

// TestBadDataDirectories starts agents with data directories that are damaged, or belong to another agent or a newer
// version. Each agent must exit with one line that names the file and suggests a fix, and must not change any files.
func TestBadDataDirectories(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	whole := usedDirectory(t)
	at := func(dir string, names ...string) string { return filepath.Join(append([]string{dir}, names...)...) }
	other := strings.Repeat("ab", 16)
	for _, c := range []struct {
		name  string
		spoil func(t *testing.T, dir string)
		want  []string
	}{
		{"raft.db emptied", truncate(0, "server", "raft.db"),
			[]string{"server/raft.db has lost data: the file is empty", "-join"}},
		{"raft.db cut short", truncate(20_000, "server", "raft.db"),
			[]string{"server/raft.db has lost data: truncated to 20000 of ", "-join"}},
		{"raft.db cut in its head", truncate(5000, "server", "raft.db"),
			[]string{"server/raft.db is corrupt", "-join"}},
		{"raft.db cut to nearly nothing", truncate(3, "server", "raft.db"),
			[]string{"server/raft.db is corrupt", "-join"}},
		{"raft.db with pages of zeros", func(t *testing.T, dir string) {
			path := at(dir, "server", "raft.db")
			whole, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			clear(whole[2*4096:])
			content(string(whole), "server", "raft.db")(t, dir)
		}, []string{"server/raft.db is corrupt", "-join"}},
		{"raft.db lost", remove("server", "raft.db"),
			[]string{"server/raft.db has lost data: the file is missing", "-join"}},
		{"raft.db of noise", content(strings.Repeat("noise", 20_000), "server", "raft.db"),
			[]string{"server/raft.db is corrupt", "-join"}},
		{"raft.db of an older day", func(t *testing.T, dir string) {
			edit(t, at(dir, "server", "marker.json"), `"Index":\d+`, `"Index":999999`)
		}, []string{"server/raft.db has lost data: the log ends at index", "999999", "-join"}},
		{"the marker lost", remove("server", "marker.json"),
			[]string{"marker.json is missing", "restore the file, or delete"}},
		{"the marker emptied", truncate(0, "server", "marker.json"),
			[]string{"server/marker.json is corrupt", "delete only that directory"}},
		{"a newer server", func(t *testing.T, dir string) {
			edit(t, at(dir, "server", "marker.json"), `"Format":2`, `"Format":3`)
		}, []string{"/server was written by a newer version of Cube (format 3, but this version supports up to 2)",
			"Nothing was changed. Install Cube "}},
		{"another server's", func(t *testing.T, dir string) {
			if _, err := identity.Create(at(dir, "server"), api.RoleServer, ""); err != nil {
				t.Fatal(err)
			}
		}, []string{"/server belongs to server", "choose another -data-dir"}},
		{"a server key of noise", content("noise", "server", "identity.json"),
			[]string{"server/identity.json is corrupt", "Restore the file, or move"}},
		{"a client key of noise", content("noise", "client", "identity.json"),
			[]string{"client/identity.json is corrupt", "-new-identity"}},
		{"another node's", content(other+"\n", "client", "node-id"),
			[]string{"state.db in ", "belongs to node", other, "-new-identity"}},
		{"a node ID of noise", content("noise", "client", "node-id"),
			[]string{`client/node-id must contain 32 hexadecimal digits, got "noise"`, "-new-identity"}},
		{"a newer client", newerState,
			[]string{"state.db was written by a newer version of Cube (format 2, but this version supports up to 1)",
				"newer version of Cube"}},
		{"a file where server/ belongs", func(t *testing.T, dir string) {
			remove("server")(t, dir)
			content("x", "server")(t, dir)
		}, []string{"/server", "not a directory"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := copied(t, whole)
			c.spoil(t, dir)
			before := digests(t, dir)
			cli(t, nil, nil, "agent", "-server", "-client", "-bind", "127.0.9.4", "-data-dir",
				dir).complains(t, c.want...)
			if after := digests(t, dir); !maps.Equal(before, after) && !openedOnly(before, after) {
				t.Errorf("the directory changed from %v to %v", before, after)
			}
		})
	}
	t.Run("other rules", func(t *testing.T) {
		dir := copied(t, whole)
		edit(t, at(dir, "server", "marker.json"), `("StateVersions":\["[\d.]+)-\w+`, "$1-other")
		content("noise", "client", "state.db")(t, dir) // A client that got to start would replace it.
		before := digests(t, dir)
		// At another address, an agent first finds out whether it is a copy.
		for _, flag := range []string{"-bind=127.0.9.4", "-bind=127.0.9.7", "-check"} {
			cli(t, nil, nil, "agent", "-server", "-client", flag, "-data-dir", dir).complains(t,
				"/server was written by a build of Cube from before commit 21961ab5", "-other, but this build supports",
				"Install Cube ")
			if after := digests(t, dir); !maps.Equal(before, after) {
				t.Errorf("with %s, the directory changed from %v to %v", flag, before, after)
			}
		}
	})
	t.Run("what can be rebuilt is", func(t *testing.T) {
		dir := copied(t, whole)
		content(strings.Repeat("noise", 20_000), "client", "state.db")(t, dir)
		p := &process{name: "rebuilt", bind: "127.0.9.4", dir: dir, log: &lockedBuffer{},
			args: []string{"-server", "-client"}}
		f := &fleet{t: t, servers: []*process{p}}
		p.start(t)
		t.Cleanup(f.close)
		waittest.Eventually(f.t, "the node is ready", generous, func() error { return f.nodesReady(1) })
		if !strings.Contains(p.log.String(), "renamed to state.db.damaged") {
			t.Errorf("log does not explain the failure:\n%s", p.log)
		}
	})
}

// usedDirectory returns the data directory of a stopped agent that was both server and client.
func usedDirectory(t *testing.T) string {
	t.Helper()
	p := &process{name: "used", bind: "127.0.9.4", dir: filepath.Join(t.TempDir(), "data"), log: &lockedBuffer{},
		args: []string{"-server", "-client"}}
	f := &fleet{t: t, servers: []*process{p}}
	p.start(t)
	t.Cleanup(f.close)
	waittest.Eventually(f.t, "a node is ready", generous, func() error { return f.nodesReady(1) })
	p.end(t, syscall.SIGTERM)
	return p.dir
}

// restart starts an agent again and waits until it is connected and the given number of nodes are ready.
func (p *process) restart(t *testing.T, f *fleet, ready int) {
	t.Helper()
	said := len(p.log.String())
	p.start(t)
	waittest.Eventually(f.t, p.name+" is connected", generous, func() error {
		if now := p.log.String()[said:]; !strings.Contains(now, "connected: ") {
			return fmt.Errorf("its log:\n%s", now)
		}
		return f.nodesReady(ready)
	})
}

func copied(t *testing.T, from string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}

// digests returns a digest of every file except the locks.
func digests(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == "lock" {
			return err
		}
		b, err := os.ReadFile(filepath.Join(dir, name))
		out[name] = fmt.Sprintf("%d bytes %.6x", len(b), sha256.Sum256(b))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// openedOnly reports whether only raft.db differs, and its size is unchanged. bbolt writes to the file whenever it
// opens it.
func openedOnly(before, after map[string]string) bool {
	const log = "server/raft.db"
	size := func(digest string) string { return strings.Fields(digest)[0] }
	if before[log] == "" || after[log] == "" || size(before[log]) != size(after[log]) {
		return false
	}
	before, after = maps.Clone(before), maps.Clone(after)
	delete(before, log)
	delete(after, log)
	return maps.Equal(before, after)
}

func truncate(size int64, names ...string) func(*testing.T, string) {
	return func(t *testing.T, dir string) {
		t.Helper()
		if err := os.Truncate(filepath.Join(append([]string{dir}, names...)...), size); err != nil {
			t.Fatal(err)
		}
	}
}

func remove(names ...string) func(*testing.T, string) {
	return func(t *testing.T, dir string) {
		t.Helper()
		if err := os.RemoveAll(filepath.Join(append([]string{dir}, names...)...)); err != nil {
			t.Fatal(err)
		}
	}
}

func content(text string, names ...string) func(*testing.T, string) {
	return func(t *testing.T, dir string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(append([]string{dir}, names...)...), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func edit(t *testing.T, path, pattern, by string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	edited := regexp.MustCompile(pattern).ReplaceAll(b, []byte(by))
	if string(edited) == string(b) {
		t.Fatalf("no %s in %s: %s", pattern, path, b)
	}
	if err := os.WriteFile(path, edited, 0o600); err != nil {
		t.Fatal(err)
	}
}

// newerState gives the client's state file the next format version. Each value starts with its CRC-32C.
func newerState(t *testing.T, dir string) {
	t.Helper()
	db, err := bbolt.Open(filepath.Join(dir, "client", "state.db"), 0o600, &bbolt.Options{Timeout: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		value := []byte("2")
		sum := crc32.Checksum(value, crc32.MakeTable(crc32.Castagnoli))
		return tx.Bucket([]byte("meta")).Put([]byte("format"), append(bits.BigEndian.AppendUint32(nil, sum), value...))
	})
	closeErr := db.Close()
	if err := cmp.Or(err, closeErr); err != nil {
		t.Fatal(err)
	}
}

// TestJoinToNothing starts agents that cannot reach any other agent. They must report the problem, keep retrying, and
// return the same reason from their API.
func TestJoinToNothing(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	for i, role := range []string{"-client", "-server"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			p := &process{name: "alone", bind: fmt.Sprint("127.0.9.", 50+i), dir: t.TempDir(), log: &lockedBuffer{},
				args: []string{role, "-join", "127.0.9.99", "-join", "nowhere.invalid", "-join", "127.0.9.99:70000"}}
			f := &fleet{t: t, servers: []*process{p}}
			p.start(t)
			t.Cleanup(f.close)
			waittest.Eventually(f.t, "the log says that it cannot connect", 50*time.Second, func() error {
				for _, want := range []string{"cannot reach 127.0.9.99:5557: connection refused, retrying",
					"cannot reach nowhere.invalid: ",
					`cannot reach 127.0.9.99:70000: invalid port "70000", retrying`} {
					if !strings.Contains(p.log.String(), want) {
						return fmt.Errorf("no %q in its log:\n%s", want, p.log)
					}
				}
				return nil
			})
			want := "no known servers"
			if role == "-server" {
				want = "the cluster has no leader: nothing was changed"
			}
			_, err := f.api(0).RegisterJobs(t.Context(), api.Submission{Source: `task "web" { image = "x" }`},
				api.WriteMeta{})
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("a write returned %v, want %q", err, want)
			}
			p.end(t, syscall.SIGTERM)
			if p.err != nil {
				t.Errorf("exit after SIGTERM: %v", p.err)
			}
		})
	}
}

// TestCopiedClient starts a second agent with a copy of a client's data directory. It must wait, also after
// the original is gone, until it gets a new identity or takes the original's place.
func TestCopiedClient(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	v := newVictim(t)
	v.client.end(t, syscall.SIGTERM)
	dir := copied(t, v.client.dir)
	v.client.restart(t, v.fleet, 2)
	second := &process{name: "second", bind: "127.0.9.6", dir: dir, log: &lockedBuffer{},
		args: []string{"-client", "-join", v.server.bind}}
	second.start(t)
	t.Cleanup(func() {
		second.cmd.Process.Kill()
		<-second.done
	})
	waits := func(p *process, original string) {
		t.Helper()
		v.agentLogs(p, "an older copy of the one at "+original)
		waittest.Eventually(t, "the copy is a problem", generous, func() error {
			status, _, err := v.up().ClusterStatus(t.Context(), api.Query{})
			if err != nil || !strings.Contains(fmt.Sprint(status.Problems), "The machine at "+p.bind) {
				return fmt.Errorf("got %+v, %v", status, err)
			}
			return nil
		})
	}
	waits(second, v.client.bind)
	v.unharmed(t, "a copied client")
	if err := v.nodesReady(2); err != nil {
		t.Errorf("while a copy of the second node is running: %v", err)
	}
	takeOver := func(args ...string) said {
		return cli(t, nil, nil, append([]string{"agent", "take-over"}, args...)...)
	}
	takeOver("-data-dir", dir).complains(t, "older data", "-machine-is-off")
	takeOver("-data-dir", v.client.dir, "-machine-is-off").complains(t, "is not waiting as a copy")

	v.client.end(t, syscall.SIGTERM)
	second.end(t, syscall.SIGTERM)
	second.log = &lockedBuffer{}
	second.start(t)
	waits(second, v.client.bind)
	takeOver("-data-dir", dir, "-machine-is-off")
	v.agentLogs(second, "connected: ")
	v.client.start(t)
	waits(v.client, second.bind)

	v.client.end(t, syscall.SIGTERM)
	v.client.args = append(v.client.args, "-new-identity")
	v.client.start(t)
	waittest.Eventually(v.t, "with -new-identity it becomes a third node", generous, func() error { return v.nodesReady(3) })
}
