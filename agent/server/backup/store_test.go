package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v, want one line with %q", err, want)
	}
}

// testStore checks the guarantees of the Store interface. The store must keep its files in dir.
func testStore(t *testing.T, store Store, dir string) {
	ctx := t.Context()
	if names, err := store.List(ctx); err != nil || len(names) > 0 {
		t.Fatalf("a new store has %q, %v", names, err)
	}
	content := bytes.Repeat([]byte{0, 1, 255}, 100_000)
	check(t, store.Put(ctx, "cube-a", content))
	check(t, store.Put(ctx, "other", content[:1]))
	if got, err := store.Get(ctx, "cube-a", int64(len(content))); err != nil || !bytes.Equal(got, content) {
		t.Errorf("read %d of %d bytes: %v", len(got), len(content), err)
	}
	_, err := store.Get(ctx, "cube-a", 10)
	wantError(t, err, "exceeds the limit of 10 bytes")
	check(t, store.Delete(ctx, "cube-a"))
	check(t, store.Delete(ctx, "cube-a"))
	if _, err := store.Get(ctx, "cube-a", 10); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a deleted file: %v", err)
	}

	var want []string
	for i := range 1010 { // more than one page of an S3 list
		want = append(want, fmt.Sprintf("cube-%04d", i))
		check(t, os.WriteFile(filepath.Join(dir, want[i]), nil, 0o600))
	}
	check(t, os.Mkdir(filepath.Join(dir, "cube-daily"), 0o700))
	check(t, os.WriteFile(filepath.Join(dir, "cube-daily", "cube-b"), nil, 0o600))
	got, err := store.List(ctx)
	if slices.Sort(got); err != nil || !slices.Equal(got, want) {
		t.Errorf("listed %d of %d files: %v", len(got), len(want), err)
	}
}

func TestDirectory(t *testing.T) {
	dir := t.TempDir()
	testStore(t, NewDirectory(dir), dir)
	_, err := NewDirectory(filepath.Join(dir, "unmounted")).List(t.Context())
	wantError(t, err, "the directory does not exist")
}

func TestDirectoryFilesArePrivate(t *testing.T) {
	dir := t.TempDir()
	victim, path := filepath.Join(dir, "victim"), filepath.Join(dir, "cube-a")
	check(t, errors.Join(os.WriteFile(victim, nil, 0o644), os.Symlink(victim, path+".new")))
	check(t, NewDirectory(dir).Put(t.Context(), "cube-a", []byte("state")))
	if info, err := os.Lstat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
	if leaked, _ := os.ReadFile(victim); len(leaked) > 0 {
		t.Error("the backup was written through a planted link")
	}
}

// TestBlockedDirectory uses a named pipe as a file that blocks like one on an unreachable file server.
func TestBlockedDirectory(t *testing.T) {
	dir := t.TempDir()
	pipe := filepath.Join(dir, "cube-a")
	check(t, syscall.Mkfifo(pipe, 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error)
	go func() {
		_, err := NewDirectory(dir).Get(ctx, "cube-a", 10)
		result <- err
	}()
	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0) // returns once Get has opened the pipe
	check(t, err)
	defer writer.Close()
	cancel()
	wantError(t, <-result, "canceled")
}

func TestCanceledCallDoesNotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 50 {
			_, _ = interruptible(ctx, make(chan struct{}, 1), func() (any, error) {
				t.Error("the call started")
				return nil, nil
			})
		}
		synctest.Wait()
	})
}
