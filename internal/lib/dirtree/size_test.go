package dirtree

import (
	"crypto/rand"
	"errors"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSize(t *testing.T) {
	dir, data := t.TempDir(), make([]byte, 1<<20)
	rand.Read(data)
	var stat unix.Stat_t
	err := errors.Join(unix.Stat(dir, &stat), os.Mkdir(dir+"/a", 0o700), os.WriteFile(dir+"/a/file", data, 0o600),
		os.Link(dir+"/a/file", dir+"/hard"), os.Symlink("a", dir+"/soft"))
	if err != nil {
		t.Fatal(err)
	}
	device := uint64(stat.Dev)
	if n, err := Size(t.Context(), dir, device); err != nil || n < 1<<20 || n > 5<<18 {
		t.Errorf("got %d bytes (%v), want about 1 MiB", n, err)
	}
	if n, err := Size(t.Context(), dir, device+1); err != nil || n != 0 {
		t.Errorf("got %d bytes (%v) on another device", n, err)
	}
	if err := os.MkdirAll(dir+strings.Repeat("/d", MaxDepth+1), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := Size(t.Context(), dir, device); !errors.Is(err, ErrTooDeep) {
		t.Errorf("got %v for a deep tree", err)
	}
}
