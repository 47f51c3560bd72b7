//go:build integration

package volumestore

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/client/storage/volumetar"
	"cube/internal/lib/restic"
	"cube/internal/protocol/rpc"
)

// backedUp is a directory with a repository, and a node that backs it up with the real restic.
type backedUp struct {
	testing.TB
	dir      string
	store    *Store
	owner    restic.Repository
	latest   rpc.BackupResult
	policy   api.VolumeBackupPolicy
	stages   []api.VolumeBackupStage // of the latest backup
	requests atomic.Int64
}

func newBackedUp(t testing.TB) *backedUp {
	v := &backedUp{TB: t, dir: t.TempDir(), store: New(t.TempDir(), nil, nil)}
	handler := backup.RepositoryHandler(backup.NewDirectory(t.TempDir()), "r", backup.FullAccess)
	v.owner.Password = "secret"
	v.owner.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		v.requests.Add(1)
		handler.ServeHTTP(w, r)
	})
	v.must(v.owner.Init(t.Context()))
	return v
}

func (v *backedUp) must(errs ...error) {
	v.Helper()
	for _, err := range errs {
		if err != nil {
			v.Fatal(err)
		}
	}
}

// backUp calls paused once the writers would be still, and resumed when they would run again.
func (v *backedUp) backUp(paused, resumed func()) error {
	ctx, abort := context.WithCancelCause(v.Context())
	defer abort(nil)
	stages := make(chan api.VolumeBackupStage, 1<<16)
	b := Backup{Store: v.store, Repository: v.owner, Progress: func(p api.VolumeBackupProgress) { stages <- p.Stage },
		Order: rpc.BackupOrder{Policy: v.policy, Parent: v.latest.Snapshot, ParentFlushed: v.latest.Flushed,
			ParentFinished: v.latest.Finished}}
	pause := func(context.Context, context.CancelCauseFunc, []string, time.Duration) (func() error, error) {
		paused()
		return func() error { resumed(); return nil }, nil
	}
	result, err := b.Files(ctx, v.dir, new(Pauses).Join(ctx, abort, b.Order, pause, b.Progress))
	if err != nil {
		return err
	}
	v.latest, v.stages = *result, nil
	for len(stages) > 0 {
		v.stages = append(v.stages, <-stages)
	}
	return nil
}

// describeTree returns all that a restore must bring back, by path.
func (v *backedUp) describeTree(dir string) (tree map[string]string, files, size int64) {
	tree = map[string]string{}
	firstLink := map[uint64]string{}
	v.must(filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == dir || d.Type() == fs.ModeSocket {
			return err
		}
		info, err := d.Info()
		v.must(err)
		name, stat := path[len(dir):], info.Sys().(*syscall.Stat_t)
		attributes, err := volumetar.ReadAttributes(path)
		v.must(err)
		target, _ := os.Readlink(path)
		tree[name] = fmt.Sprint(info.Mode(), stat.Uid, stat.Gid, info.ModTime().UTC(), attributes, target)
		if info.Mode().IsRegular() {
			content, err := os.ReadFile(path)
			v.must(err)
			if firstLink[stat.Ino] == "" {
				firstLink[stat.Ino] = name
			}
			tree[name] += fmt.Sprintf(" %x %q", sha256.Sum256(content), firstLink[stat.Ino])
			files++
			size += info.Size()
		}
		return nil
	}))
	return tree, files, size
}

// wantMoment backs up the directory, lets change loose on it after the pause, and restores the backup.
func (v *backedUp) wantMoment(change func()) {
	v.Helper()
	var want map[string]string
	var files, size int64
	look := func() { want, files, size = v.describeTree(v.dir) }
	if v.policy.NoPause {
		look()
	}
	v.must(v.backUp(look, change))
	restored := v.TempDir()
	v.must(v.owner.Restore(v.Context(), v.latest.Snapshot, restored, func(int64) {}))
	got, _, _ := v.describeTree(restored)
	for _, name := range slices.Concat(slices.Collect(maps.Keys(got)), slices.Collect(maps.Keys(want))) {
		if got[name] != want[name] {
			v.Fatalf("%q is restored as %q, want %q", name, got[name], want[name])
		}
	}
	if v.latest.Files != files || v.latest.Size != size {
		v.Errorf("the backup counts %d files and %d bytes, want %d and %d", v.latest.Files, v.latest.Size, files, size)
	}
	if left := v.store.listGarbage(garbagePrefix); len(left) > 0 {
		v.Errorf("the backup has left %v", left)
	}
}

func (v *backedUp) wantLivePass(want bool) {
	v.Helper()
	if got := slices.Contains(v.stages, api.BackupCopying); got != want {
		v.Errorf("the backup went through %v", slices.Compact(v.stages))
	}
}

// scramble does to the directory what programs do. Many of its attempts fail, such as a link to a directory.
func (v *backedUp) scramble(r *rand.Rand, steps int) {
	names := []string{"a", "b", "c", "d.txt", `q"u\o`, "ä <&>\n", "\xff\xfe", "-", "*"}
	for range steps {
		paths, dirs := []string{}, []string{}
		_ = filepath.WalkDir(v.dir, func(path string, d fs.DirEntry, _ error) error {
			if d.IsDir() {
				dirs = append(dirs, path)
			}
			if path != v.dir && (d.IsDir() || d.Type().IsRegular()) {
				paths = append(paths, path)
			}
			return nil
		})
		fresh := filepath.Join(dirs[r.IntN(len(dirs))], names[r.IntN(len(names))])
		old := paths[r.IntN(len(paths))]
		if _, err := os.Lstat(fresh); err == nil {
			fresh += fmt.Sprint(r.IntN(1000))
		}
		switch r.IntN(14) {
		case 0, 1:
			_ = os.Mkdir(fresh, 0o755)
		case 2, 3, 4:
			if f, err := os.OpenFile(fresh, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644); err == nil {
				_, _ = f.WriteString(strings.Repeat(fresh, r.IntN(3)*r.IntN(9000)))
				f.Close()
			}
		case 5: // Only the change time shows this.
			if f, err := os.OpenFile(old, os.O_WRONLY, 0); err == nil {
				info, _ := f.Stat()
				_, _ = f.WriteAt([]byte{byte(r.Int())}, 0)
				f.Close()
				_ = os.Chtimes(old, time.Time{}, info.ModTime())
			}
		case 6, 7:
			_ = os.Rename(old, fresh)
		case 8:
			if len(paths) > 10 {
				_ = os.Remove(old)
			}
		case 9:
			_ = os.Link(old, fresh)
		case 10:
			_ = os.Symlink("../"+names[r.IntN(4)], fresh)
		case 11:
			_ = os.Lchown(old, r.IntN(3)*999, r.IntN(3))
			_ = unix.Chmod(old, 0o700|r.Uint32N(0o10000))
		case 12:
			_ = unix.Setxattr(old, "user.tag", []byte{byte(r.Int())}, 0)
		case 13:
			_ = unix.Mkfifo(fresh, 0o600)
		}
	}
}

func TestAmendedBackupsHaveTheMomentOfThePause(t *testing.T) {
	t.Parallel()
	v, r := newBackedUp(t), rand.New(rand.NewPCG(1, 2))
	v.must(os.WriteFile(v.dir+"/first", []byte("1"), 0o600))
	socket, err := net.Listen("unix", v.dir+"/s")
	v.must(err)
	defer socket.Close()
	change := func() { v.scramble(r, 60) }
	v.scramble(r, 200)
	for round := range 3 {
		v.wantMoment(change)
		v.wantLivePass(round == 0)
	}

	v.policy.NoPause = true
	v.wantMoment(nil)
	v.wantLivePass(false)
	v.policy.NoPause = false

	v.store = New(t.TempDir(), nil, nil) // The agent restarts, so restic itself goes on from an amended snapshot.
	change()
	v.wantMoment(func() {})
	v.wantLivePass(true)
	v.wantMoment(change) // Nothing has changed.
	v.wantLivePass(false)
	v.must(v.owner.Check(t.Context(), "1/1"))
}

func TestLargeChangesAreLeftToRestic(t *testing.T) {
	t.Parallel()
	v := newBackedUp(t)
	v.must(os.WriteFile(v.dir+"/small", []byte("1"), 0o600))
	v.wantMoment(func() {})
	v.must(os.WriteFile(v.dir+"/large", nil, 0o600), os.Truncate(v.dir+"/large", fewChangesSize+1))
	v.wantMoment(func() { v.must(os.Remove(v.dir + "/large")) })
	v.wantLivePass(true)

	v.store = New(filepath.Join(t.TempDir(), "no/room"), nil, nil)
	v.wantMoment(func() { v.must(os.WriteFile(v.dir+"/small", []byte("2"), 0o600)) })
}

// BenchmarkBackup changes one file in each round. It compares the pause with plain restic's time for the same work.
func BenchmarkBackup(b *testing.B) {
	for _, count := range []int{2000, 200_000} {
		b.Run(fmt.Sprint(count, " files"), func(b *testing.B) {
			v := newBackedUp(b)
			for i := range count {
				dir := fmt.Sprintf("%s/%02x", v.dir, i%256)
				v.must(os.MkdirAll(dir, 0o755), os.WriteFile(fmt.Sprint(dir, "/", i), fmt.Append(nil, i), 0o644))
			}
			nothing := func() {}
			v.must(v.backUp(nothing, nothing))
			var paused time.Duration
			requests := v.requests.Load()
			for b.Loop() {
				v.must(os.WriteFile(fmt.Sprint(v.dir, "/00/new", rand.Int()), []byte("upload"), 0o644),
					v.backUp(nothing, nothing))
				paused += v.latest.Paused
			}
			b.ReportMetric(float64(v.requests.Load()-requests)/float64(b.N), "requests/op")
			b.ReportMetric(paused.Seconds()*1000/float64(b.N), "paused-ms/op")
			start := time.Now()
			onePass := func(ctx context.Context, r *restic.Backup) error {
				return r.Run(ctx, restic.Pass{Parent: v.latest.Snapshot, Progress: func(int64, int64) {}})
			}
			_, err := v.owner.BackUp(b.Context(), restic.Source{Dir: v.dir}, onePass)
			v.must(err)
			b.ReportMetric(paused.Seconds()/float64(b.N)/time.Since(start).Seconds(), "paused/restic")
		})
	}
}
