package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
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

	testFolders(t, store)

	var want []string
	for i := range 1010 { // more than one page of an S3 list
		want = append(want, fmt.Sprintf("cube-%04d", i))
		check(t, os.WriteFile(filepath.Join(dir, want[i]), nil, 0o600))
	}
	check(t, os.Mkdir(filepath.Join(dir, "cube-daily"), 0o700))
	check(t, os.WriteFile(filepath.Join(dir, "cube-daily", "cube-b"), nil, 0o600))
	got, err := store.List(ctx)
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("listed %d of %d files: %v", len(got), len(want), err)
	}
}

func testFolders(t *testing.T, store Store) {
	ctx := t.Context()
	if files, err := store.Files(ctx, "v/a"); err != nil || len(files) > 0 {
		t.Errorf("a missing folder has %v, %v", files, err)
	}
	check(t, store.PutFrom(ctx, "v/a/b/c", strings.NewReader("hello")))
	check(t, store.Put(ctx, "v/ab", []byte("x")))
	broken := io.MultiReader(strings.NewReader("half"), iotest.ErrReader(errors.New("broken")))
	wantError(t, store.PutFrom(ctx, "v/a/b/c", broken), "broken")
	if files, err := store.Files(ctx, "v/a"); err != nil || !slices.Equal(files, []File{{"v/a/b/c", 5}}) {
		t.Errorf("listed %v, %v", files, err)
	}
	for want, at := range map[string][2]int64{"hello": {0, 0}, "h": {0, 1}, "el": {1, 2}, "lo": {3, 0}, "o": {4, 9}} {
		r, size, err := store.Open(ctx, "v/a/b/c", at[0], at[1])
		check(t, err)
		if got, err := io.ReadAll(r); err != nil || string(got) != want || size != 5 {
			t.Errorf("at %v: got %q of %d bytes, %v", at, got, size, err)
		}
		r.Close()
	}
	_, _, err := store.Open(ctx, "v/a/b/c", 5, 1)
	wantError(t, err, "incomplete")
	if _, err := store.Size(ctx, "v/x/y"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	if store.Put(ctx, "v/../../outside", []byte("x")) == nil {
		t.Error("wrote a file outside of the store")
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
