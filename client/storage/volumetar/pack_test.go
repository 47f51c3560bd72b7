package volumetar

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// listing describes the contents of a directory without following links. It includes modes, times, link targets and
// file contents, and shows which names are hard links to the same file.
func listing(t *testing.T, dir string) string {
	t.Helper()
	var out strings.Builder
	files := map[uint64]string{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(dir, path)
		fmt.Fprintf(&out, "%s %v", name, info.Mode())
		switch {
		case info.Mode()&fs.ModeSymlink != 0:
			target, _ := os.Readlink(path)
			fmt.Fprintf(&out, " -> %s", target)
		case info.Mode().IsRegular():
			b, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			fmt.Fprintf(&out, " %s %q", info.ModTime().UTC().Format(time.RFC3339Nano), b)
			if stat := info.Sys().(*syscall.Stat_t); stat.Nlink > 1 {
				if files[stat.Ino] == "" {
					files[stat.Ino] = name
				}
				fmt.Fprintf(&out, " is %s", files[stat.Ino])
			}
		default:
			fmt.Fprintf(&out, " %s", info.ModTime().UTC().Format(time.RFC3339Nano))
		}
		out.WriteString("\n")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// furnish creates a directory with every type of file.
func furnish(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	do := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	do(os.MkdirAll(in("deep/er/est"), 0o755))
	do(os.Mkdir(in("empty"), 0o700))
	do(os.WriteFile(in("deep/er/est/file"), []byte("what it wrote"), 0o640))
	do(os.WriteFile(in("nothing"), nil, 0o600))
	do(os.WriteFile(in("run"), bytes.Repeat([]byte("#!"), 70_000), 0o755))
	do(os.Link(in("run"), in("deep/again")))
	do(os.Symlink("deep/er", in("short")))
	do(os.Symlink("../nothing", in("deep/up")))
	do(os.Symlink("/alloc/run", in("deep/absolute")))
	do(os.WriteFile(in("odd \n name ünd "+strings.Repeat("x", 200)), []byte("?"), 0o604))
	do(syscall.Mkfifo(in("pipe"), 0o600))
	then := time.Date(2020, 2, 29, 12, 0, 0, 123456789, time.UTC)
	for _, name := range []string{"deep/er/est/file", "run", "deep/er", "deep", "empty"} {
		do(os.Chtimes(in(name), then, then))
	}
	do(os.Chmod(in("deep/er"), 0o555))
	t.Cleanup(func() { _ = os.Chmod(in("deep/er"), 0o755) }) // allows the directory to be deleted
	return dir
}

func pack(t *testing.T, dir string) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := Pack(t.Context(), &b, dir); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// unpack unpacks b into a new directory.
func unpack(t *testing.T, b []byte) (dir string, err error) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "data")
	err = Unpack(bytes.NewReader(b), dir, func(int64, int64) {})
	t.Cleanup(func() { _ = os.Chmod(filepath.Join(dir, "deep/er"), 0o755) })
	return dir, err
}

func TestPackAndUnpack(t *testing.T) {
	from := furnish(t)
	to, err := unpack(t, pack(t, from))
	if err != nil {
		t.Fatal(err)
	}
	want := listing(t, from)
	if have := listing(t, to); have != want {
		t.Errorf("unpacked:\n%s\nwant:\n%s", have, want)
	}
	again, err := unpack(t, pack(t, to))
	if err != nil || listing(t, again) != want {
		t.Errorf("a second round trip changed the data: %v", err)
	}
}

func TestTruncatedStream(t *testing.T) {
	b := pack(t, furnish(t))
	end := len(b) - 77
	for n := 0; n < end; n += 512 {
		for _, n := range []int{n, n + 77} {
			if _, err := unpack(t, b[:n]); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Fatalf("%d of %d bytes: %v", n, len(b), err)
			}
		}
		if n > 8192 && n < end-8192 {
			n += 16 * 512 // skip most of the large file
		}
	}
}

func TestPackStopsWhenCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Pack(ctx, io.Discard, furnish(t)); !errors.Is(err, context.Canceled) {
		t.Errorf("Pack ignored cancellation: %v", err)
	}
}

// forge creates a stream that contains arbitrary entries.
func forge(t *testing.T, promised string, entries ...tar.Header) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	all := append([]tar.Header{{Typeflag: tar.TypeXGlobalHeader,
		PAXRecords: map[string]string{recordBytes: promised}}}, entries...)
	all = append(all, tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{recordEnd: "all"}})
	for i := range all {
		if all[i].Typeflag != tar.TypeXGlobalHeader {
			all[i].Uid, all[i].Gid = os.Getuid(), os.Getgid()
		}
		if err := w.WriteHeader(&all[i]); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(make([]byte, all[i].Size)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return binary.BigEndian.AppendUint32(b.Bytes(), crc32.ChecksumIEEE(b.Bytes()))
}

func TestMaliciousStreams(t *testing.T) {
	dir := func(name string) tar.Header { return tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: 0o755} }
	file := func(name string) tar.Header {
		return tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: 3}
	}
	link := func(name, to string) tar.Header {
		return tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: to}
	}
	hard := func(name, to string) tar.Header { return tar.Header{Typeflag: tar.TypeLink, Name: name, Linkname: to} }
	for name, c := range map[string]struct {
		promised string
		entries  []tar.Header
	}{
		"absolute":                 {"3", []tar.Header{file("/tmp/x")}},
		"up":                       {"3", []tar.Header{file("../x")}},
		"up and down":              {"3", []tar.Header{dir("a"), file("a/../../x")}},
		"no directory":             {"3", []tar.Header{file("a/x")}},
		"through a link":           {"3", []tar.Header{dir("a"), link("l", "a"), file("l/x")}},
		"in place of a link":       {"3", []tar.Header{link("l", "x"), file("l")}},
		"a directory in its place": {"3", []tar.Header{dir("a"), link("l", "a"), dir("l")}},
		"twice":                    {"6", []tar.Header{file("x"), file("x")}},
		"hard link to a symlink":   {"0", []tar.Header{link("l", "x"), hard("h", "l")}},
		"hard link to outside":     {"0", []tar.Header{hard("h", "../x")}},
		"dangling hard link":       {"0", []tar.Header{hard("h", "x")}},
		"a device": {"0", []tar.Header{{Typeflag: tar.TypeChar, Name: "mem", Devmajor: 1,
			Devminor: 1}}},
		"a pipe outside":       {"0", []tar.Header{{Typeflag: tar.TypeFifo, Name: "../p"}}},
		"larger than declared": {"5", []tar.Header{file("x"), file("y")}},
		"negative size":        {"-1", nil},
		"no number":            {"many", nil},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := unpack(t, forge(t, c.promised, c.entries...))
			if err == nil {
				t.Errorf("the stream was accepted:\n%s", listing(t, got))
			}
			if entries, _ := os.ReadDir(filepath.Dir(got)); len(entries) > 1 {
				t.Errorf("files were created outside the directory: %v", entries)
			}
		})
	}
	if _, err := unpack(t, forge(t, "3", dir("a"), file("a/x"))); err != nil {
		t.Errorf("a harmless stream was refused: %v", err)
	}
}
