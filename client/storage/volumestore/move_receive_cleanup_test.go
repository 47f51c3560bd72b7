package volumestore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cube/api"
	"cube/client/storage/volumetar"
	"cube/internal/model"
)

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// oddFiles creates a directory with everything that a naive copy would lose. It returns the directory and its packed
// stream.
func oddFiles(t *testing.T) (dir string, stream []byte) {
	dir = t.TempDir()
	succeed(t, os.Mkdir(dir+"/sub", 0o700), os.WriteFile(dir+"/sub/rows", []byte("precious"), 0o600),
		os.Link(dir+"/sub/rows", dir+"/hard"), os.Symlink("/etc/localtime", dir+"/outside"),
		syscall.Mkfifo(dir+"/pipe", 0o640), os.WriteFile(dir+"/sparse", []byte("x"), 0o644),
		os.Truncate(dir+"/sparse", 1<<20))
	if os.Geteuid() == 0 {
		succeed(t, os.Chown(dir, 70, 71), os.Chown(dir+"/hard", 72, 73), os.Lchown(dir+"/outside", 74, 75))
	}
	if err := syscall.Setxattr(dir+"/hard", "user.tag", []byte("a\x00b"), 0); !errors.Is(err, syscall.ENOTSUP) {
		succeed(t, err)
	}
	var b bytes.Buffer
	succeed(t, syscall.Chmod(dir, 0o750), syscall.Chmod(dir+"/sub", 0o3770), syscall.Chmod(dir+"/hard", 0o4711),
		volumetar.Pack(t.Context(), &b, dir))
	return dir, b.Bytes()
}

func describeFiles(t *testing.T, dir string) (text string) {
	succeed(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		stat := info.Sys().(*syscall.Stat_t)
		link, _ := os.Readlink(path)
		text += fmt.Sprintln(strings.TrimPrefix(path, dir), info.Mode(), stat.Uid, stat.Gid, stat.Nlink, link)
		if info.Mode().IsRegular() {
			data, _ := os.ReadFile(path)
			tag := make([]byte, 4)
			_, _ = syscall.Getxattr(path, "user.tag", tag)
			text += fmt.Sprintf("  %.9q %d %v %q %s\n", data, len(data), stat.Blocks < 1000, tag, info.ModTime())
		}
		return nil
	}))
	return text
}

func TestReceive(t *testing.T) {
	original, stream := oddFiles(t)
	dir := t.TempDir()
	s := New(dir, nil, NewGuard(nil, nil, ""))
	move := model.VolumeChange{Step: model.VolumeProgress, Name: "data", Request: "move"}
	fails := func(data []byte, want api.Code) {
		t.Helper()
		err := s.Receive(move, bytes.NewReader(data))
		if left, _ := os.ReadDir(dir); api.CodeOf(err) != want || len(left) > 0 {
			t.Fatalf("%d bytes: got %v and files %v, want %s", len(data), err, left, want)
		}
	}
	for _, n := range []int{0, 1024, len(stream) / 2, len(stream) - 1} {
		fails(stream[:n], api.CodeUnavailable)
	}
	fails(bytes.Replace(stream, []byte("precious"), []byte("previous"), 1), api.CodeConflict)
	var unreadable bytes.Buffer
	succeed(t, volumetar.Pack(t.Context(), &unreadable, original+"/missing"))
	fails(unreadable.Bytes(), api.CodeConflict)

	succeed(t, s.Receive(move, bytes.NewReader(stream)))
	s = New(dir, nil, NewGuard(nil, nil, ""))
	if done, err := s.Change(move); err != nil || !done.Received {
		t.Errorf("after a restart: %+v, %v", done, err)
	}
	// Other moves can neither overwrite nor delete the data.
	other := model.VolumeChange{Name: "data", Request: "other"}
	if err := s.Receive(other, bytes.NewReader(stream)); api.CodeOf(err) != api.CodeConflict {
		t.Errorf("another move: %v", err)
	}
	for _, other.Step = range []model.VolumeStep{model.VolumeDiscard, model.VolumeRetire} {
		_, err := s.Change(other)
		succeed(t, err)
	}
	if got, want := describeFiles(t, dir+"/data"), describeFiles(t, original); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	move.Step = model.VolumeDiscard
	_, err := s.Change(move)
	if left, _ := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("after the discard: %v, files %v", err, left)
	}
}

func TestRetireConfiguredVolume(t *testing.T) {
	n := newNode(t)
	found, err := n.s.Refresh()
	succeed(t, err)
	done := n.change(model.VolumeChange{Step: model.VolumeRetire, Name: "assets", Copy: found[0].ID})
	n.start()
	if found, err := n.s.Refresh(); len(found) != 1 || !found[0].MarkedReplaced || !found[0].Same(done.Volume) {
		t.Errorf("the old files are not reported as replaced: %v, %v", found, err)
	}
	wantError(t, n.s.AdmitStart("assets", false), "was replaced")
	n.change(model.VolumeChange{Step: model.VolumeRenew, Name: "assets", Copy: found[0].ID})
	succeed(t, n.s.AdmitStart("assets", false))
}
