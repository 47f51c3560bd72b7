package dirtree

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestRemoveNeedsFewFileDescriptors(t *testing.T) {
	top, outside := t.TempDir(), t.TempDir()
	bottom, kept := filepath.Join(top, strings.Repeat("d/", 8*maxOpen)), filepath.Join(outside, "kept")
	var limit syscall.Rlimit
	if err := errors.Join(os.MkdirAll(bottom, 0o700), os.WriteFile(kept, nil, 0o600),
		os.Symlink(outside, bottom+"/link"), syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	few := syscall.Rlimit{Cur: 2 * maxOpen, Max: limit.Max}
	if err := errors.Join(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &few), Remove(top)); err != nil {
		t.Fatalf("%.200v", err)
	}
	if _, err := os.Lstat(top); err == nil {
		t.Error("the tree still exists")
	}
	if _, err := os.Lstat(kept); err != nil {
		t.Errorf("a link was followed: %v", err)
	}
}
