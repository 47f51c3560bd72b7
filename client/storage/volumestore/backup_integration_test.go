//go:build integration

package volumestore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/client/storage/volumetar"
	"cube/internal/lib/restic"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

func TestBackupWithRestic(t *testing.T) {
	ctx, stored, s := t.Context(), t.TempDir(), newRestoreScene(t)
	store := backup.NewDirectory(stored)
	owner := restic.Repository{Handler: backup.RepositoryHandler(store, "r", backup.FullAccess), Password: "secret"}
	noError(t, owner.Init(ctx), owner.Init(ctx))
	b := Backup{Store: s.Store, Repository: owner, Progress: func(api.VolumeBackupProgress) {}}

	// Only the first write to a mapped page changes the file's times.
	file, err := os.OpenFile(s.data+"/a", os.O_RDWR, 0)
	noError(t, err)
	defer file.Close()
	mapped, err := unix.Mmap(int(file.Fd()), 0, 3, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	noError(t, err)
	defer unix.Munmap(mapped)
	busy := b
	var once sync.Once
	var paused atomic.Bool
	busy.Repository.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/config" {
			once.Do(func() { copy(mapped, "one") })
		}
		if paused.Load() {
			t.Errorf("the pause waits for the store: %s %s", r.Method, r.URL)
		}
		b.Repository.Handler.ServeHTTP(w, r)
	})
	noError(t, os.Mkdir(filepath.Join(s.data, lostAndFound), 0))
	pause := func(context.Context, context.CancelCauseFunc, []string, time.Duration) (func() error, error) {
		copy(mapped, "two")
		paused.Store(true)
		return func() error { paused.Store(false); copy(mapped, "end"); return nil }, nil
	}
	backingUp, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	first, err := busy.Files(backingUp, s.data, new(Pauses).Join(backingUp, abort, busy.Order, pause, busy.Progress))
	noError(t, err)
	wantFile := func(snapshot, name, want string) {
		t.Helper()
		var got bytes.Buffer
		if err := owner.Dump(ctx, snapshot, name, &got); err != nil || got.String() != want {
			t.Fatalf("%s has %q, want %q: %v", name, &got, want, err)
		}
	}
	b.Order = rpc.BackupOrder{Parent: first.Snapshot, ParentFlushed: first.Flushed, ParentFinished: first.Finished,
		Policy: api.VolumeBackupPolicy{NoPause: true}}
	second, err := b.Files(ctx, s.data, nil)
	noError(t, err)
	wantFile(second.Snapshot, "a", "end")
	wantError(t, owner.Dump(ctx, second.Snapshot, lostAndFound, io.Discard), "has no file")

	dumped, err := b.Dump(ctx, nil, printing("rows", "", 0))
	noError(t, err)
	wantFile(dumped.Snapshot, restic.DumpFile, "rows")
	_, err = b.Dump(ctx, nil, printing("half", "", 1))
	wantError(t, err, "exit code 1")
	_, err = b.Files(ctx, t.TempDir(), nil)
	wantError(t, err, "empty")
	if snapshots, _ := os.ReadDir(stored + "/r/snapshots"); len(snapshots) != 3 {
		t.Errorf("three backups have left %d snapshots", len(snapshots))
	}

	fill := func(dir string, progress func(int64)) error { return owner.Restore(ctx, first.Snapshot, dir, progress) }
	noError(t, s.Restore(s.order, fill))
	s.step(model.VolumeInstall)
	s.want("a=two b=old lost+found=")

	packs, _ := filepath.Glob(stored + "/r/data/*/*")
	for _, pack := range packs {
		data, err := os.ReadFile(pack)
		data[20]++
		noError(t, err, os.WriteFile(pack, data, 0o600))
	}
	noError(t, os.RemoveAll(stored+"/r/locks"))
	if err := owner.Check(ctx, "1/1"); !errors.Is(err, restic.ErrDamaged) {
		t.Errorf("check: %v", err)
	}
	wantError(t, s.Restore(s.order, fill), "damaged")
	s.want("a=two b=old lost+found=")
}

func TestRestoreUsesTheOptionsOfNewerRestic(t *testing.T) {
	const size, label = 32 << 20, "system_u:object_r:etc_t:s0"
	ctx, from, to := t.Context(), t.TempDir(), t.TempDir()
	handler := backup.RepositoryHandler(backup.NewDirectory(t.TempDir()), "r", backup.FullAccess)
	b := Backup{Store: New(t.TempDir(), nil, nil), Progress: func(api.VolumeBackupProgress) {},
		Repository: restic.Repository{Password: "secret", Handler: handler}}
	b.Order.Policy.NoPause = true
	noError(t, b.Repository.Init(ctx), os.WriteFile(from+"/disk", []byte("a"), 0o600), os.Truncate(from+"/disk", size),
		unix.Setxattr(from+"/disk", volumetar.SELinuxLabel, []byte(label), 0))
	result, err := b.Files(ctx, from, nil)
	noError(t, err)
	version, err := exec.Command("restic", "version").Output()
	var stat unix.Stat_t
	noError(t, err, b.Repository.Restore(ctx, result.Snapshot, to, func(int64) {}), unix.Stat(to+"/disk", &stat))
	if stat.Size != size || (stat.Blocks*512 > size/8 && !bytes.HasPrefix(version, []byte("restic 0.14."))) {
		t.Errorf("the file has %d bytes in %d blocks with %s", stat.Size, stat.Blocks, version)
	}

	// A restic that leaves the label out doesn't try to remove it either, which SELinux would refuse.
	help, err := exec.Command("restic", "restore", "--help").Output()
	noError(t, err)
	got := make([]byte, len(label))
	_, err = unix.Getxattr(to+"/disk", volumetar.SELinuxLabel, got)
	if err == nil && string(got) == label && bytes.Contains(help, []byte("--exclude-xattr")) {
		t.Error("the file has the SELinux label from its backup")
	}
}
