//go:build unix

package filecopy

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func holds(t *testing.T, file, want string) {
	t.Helper()
	if got, err := os.ReadFile(file); string(got) != want {
		t.Errorf("%s has %q (%v), want %q", file, got, err, want)
	}
}

func archiveOf(t *testing.T, source string) *bytes.Buffer {
	f, err := os.Open(source)
	must(t, err)
	var archive bytes.Buffer
	must(t, Write(&archive, f, Name(source), OpenLocal), f.Close())
	return &archive
}

func TestWhereACopyGoes(t *testing.T) {
	for _, c := range []struct{ source, to, want string }{
		{"a/b/f", "dir", "dir/f"}, {"a/b/f", "new", "new"}, {"a/b/f", "old", "old"}, {"a", "dir", "dir/a/b/f"},
		{"a/", "new/", "new/link"}, {"a/.", "dir", "dir/b/f"}, {"a/.", "new", "new/b/f"},
		{"a/b/f", "missing/", ""}, {"a", "old", ""},
	} {
		t.Chdir(t.TempDir())
		must(t, os.MkdirAll("a/b", 0o700), os.Mkdir("dir", 0o700), os.WriteFile("a/b/f", []byte("new"), 0o600),
			os.WriteFile("old", nil, 0o600), os.Symlink("b/f", "a/link"), syscall.Mkfifo("a/pipe", 0o600))
		err := Destination{Path: c.to, OpenDir: os.OpenRoot}.Extract(archiveOf(t, c.source))
		if (err != nil) != (c.want == "") {
			t.Errorf("%s to %s: got error %v", c.source, c.to, err)
		} else if err == nil {
			holds(t, c.want, "new")
		}
	}
}

func TestInterruptedCopyKeepsTheOldFile(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("new", make([]byte, 4096), 0o600), os.WriteFile("old", []byte("old"), 0o600))
	archive := archiveOf(t, "new")
	archive.Truncate(2048)
	err := Destination{Path: "old", OpenDir: os.OpenRoot}.Extract(archive)
	if files, _ := filepath.Glob("*"); err == nil || len(files) != 2 {
		t.Errorf("got error %v and files %v", err, files)
	}
	holds(t, "old", "old")
}

func TestAttackWithAnArchive(t *testing.T) {
	top := tar.Header{Typeflag: tar.TypeDir, Name: "d"}
	for name, entries := range map[string][]tar.Header{
		"another name":   {{Name: "victim"}},
		"a sibling":      {top, {Name: "victim"}},
		"the parent":     {{Typeflag: tar.TypeDir, Name: "."}, {Name: "./victim"}},
		"dots":           {top, {Name: "d/../victim"}},
		"a link on top":  {{Typeflag: tar.TypeSymlink, Name: "d", Linkname: "."}, {Name: "d/victim"}},
		"through a link": {top, {Typeflag: tar.TypeSymlink, Name: "d/l", Linkname: ".."}, {Name: "d/l/victim"}},
		"onto a link":    {top, {Typeflag: tar.TypeSymlink, Name: "d/l", Linkname: "../victim"}, {Name: "d/l"}},
		"a hard link":    {top, {Typeflag: tar.TypeLink, Name: "d/l", Linkname: "../victim"}, {Name: "d/l"}},
		"through a pipe": {top, {Name: "d/pipe/victim"}},
		"setuid":         {top, {Name: "d/l", Mode: 0o4755}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			must(t, os.WriteFile("victim", []byte("old"), 0o600), os.Mkdir("d", 0o700), syscall.Mkfifo("d/pipe", 0o600))
			var archive bytes.Buffer
			w := tar.NewWriter(&archive)
			for _, h := range entries {
				must(t, w.WriteHeader(&h))
			}
			t.Log(Destination{Path: ".", Name: "d", OpenDir: os.OpenRoot}.Extract(&archive))
			holds(t, "victim", "old")
			if info, err := os.Lstat("d/l"); err == nil && info.Mode()&os.ModeSetuid != 0 {
				t.Error("the file has the setuid bit")
			}
		})
	}
}
