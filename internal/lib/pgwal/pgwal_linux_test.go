package pgwal

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// recorded returns a log of PostgreSQL 18. See testdata/record.
func recorded() (log []byte, start LSN) {
	log = must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(must(os.ReadFile("testdata/log.gz")))))))
	return log, LSN(binary.LittleEndian.Uint64(log[8:]))
}

func TestFindAgreesWithPostgreSQL(t *testing.T) {
	log, start := recorded()
	previous := start
	for line := range strings.Lines(string(must(os.ReadFile("testdata/transactions")))) {
		when, position, _ := strings.Cut(line, " UTC ")
		at, want := must(time.Parse(time.DateTime, when)), must(ParseLSN(position))
		if want-want.Page() == shortPageHeader {
			want = want.Page()
		}
		for _, from := range []LSN{start, previous.Page()} { // The second is usually in the middle of a record.
			if got := must(Find(bytes.NewReader(log[from-start:]), from, at)); got != want {
				t.Errorf("from %s, the log up to %s ends at %s, want %s", from, when, got, want)
			}
		}
		justBefore := must(Find(bytes.NewReader(log), start, at.Add(-time.Microsecond)))
		cutOff := must(Find(bytes.NewReader(log[:want-start-alignment]), start, at))
		if justBefore != previous || cutOff != previous {
			t.Errorf("without the transaction of %s, got %s and %s, want %s", when, justBefore, cutOff, previous)
		}
		previous = want
	}
	if previous < start+1<<20 {
		t.Errorf("the last transaction is at %s, in the first segment", previous)
	}
}

func TestFindStaysWithinAHostileLog(t *testing.T) {
	log, start := recorded()
	random := rand.New(rand.NewPCG(1, 2))
	for range 20000 {
		hostile := bytes.Clone(log[:1+random.IntN(3*PageSize)])
		for range 100 {
			hostile[random.IntN(len(hostile))] = byte(random.Uint32())
		}
		if end, _ := Find(bytes.NewReader(hostile), start, time.Unix(1<<40, 0)); end > start+LSN(len(hostile)) {
			t.Fatalf("found %s in %d bytes from %s", end, len(hostile), start)
		}
	}
}

func filesOf(archive io.Reader) map[string]string {
	files, in := map[string]string{}, tar.NewReader(archive)
	for h, err := in.Next(); err == nil; h, err = in.Next() {
		if h.Typeflag == tar.TypeReg {
			files[h.Name] += string(must(io.ReadAll(in)))
		}
	}
	return files
}

func pack(dir string) io.Reader {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	return must(&archive, errors.Join(w.AddFS(os.DirFS(dir)), w.Close()))
}

func TestAdd(t *testing.T) {
	const size, first = 1 << 20, 1<<32 - 1<<20
	const one, two = "d/pg_wal/000000010000000000000FFF", "d/pg_wal/000000010000000100000000"
	repeat := strings.Repeat
	base := map[string]string{"d/pg_wal/00000002.history": "h"}
	for name, c := range map[string]struct {
		start, end LSN
		added      map[string]string
	}{
		"a whole segment": {0, size, map[string]string{one: repeat("n", size)}},
		"parts of two": {PageSize, size + 80, map[string]string{
			one: repeat("\x00", PageSize) + repeat("n", size-PageSize),
			two: repeat("n", 80) + repeat("\x00", size-80)}},
	} {
		dir, files := t.TempDir(), fstest.MapFS{}
		for name, content := range base {
			files[name] = &fstest.MapFile{Data: []byte(content)}
		}
		s := Span{Layout{"d", 1, size}, "label", first + c.start, first + c.end}
		log := repeat("n", int(s.Size()))
		var archive bytes.Buffer
		if err := errors.Join(os.CopyFS(dir, files), s.AddToArchive(&archive, pack(dir), strings.NewReader(log+"x")),
			s.AddToDirectory(dir, strings.NewReader(log+"x"))); err != nil {
			t.Fatal(err)
		}
		want := maps.Clone(base)
		maps.Copy(want, c.added)
		want["d/backup_label"] = "label"
		if !maps.Equal(filesOf(&archive), want) || !maps.Equal(filesOf(pack(dir)), want) {
			t.Errorf("%s: the archive or the directory has the wrong files", name)
		}
		s.End += 8
		if s.AddToDirectory(dir, strings.NewReader(log)) != io.ErrUnexpectedEOF ||
			s.AddToArchive(io.Discard, pack(dir), strings.NewReader(log)) != io.ErrUnexpectedEOF {
			t.Errorf("%s: a short log went unnoticed", name)
		}
	}
}

// The files are from initdb of two versions, without their final zeros. pg_controldata has printed the values.
func TestParseControl(t *testing.T) {
	for version, want := range map[string]Control{
		"13": {7727080029962040681, 0x154E270},
		"18": {7727080032494294395, 0x1765D28},
	} {
		file := append(must(os.ReadFile("testdata/pg_control."+version)), make([]byte, PageSize)...)
		if got, ok := ParseControl(file); !ok || got != want {
			t.Errorf("version %s: got %+v, %v", version, got, ok)
		}
		file[100]++
		if _, ok := ParseControl(file); ok {
			t.Errorf("version %s: a torn file went unnoticed", version)
		}
	}
}

func TestAddFollowsNoLinkOutOfTheVolume(t *testing.T) {
	const segment = "d/pg_wal/000000010000000000000000"
	for _, link := range []string{"d", "d/pg_wal", segment} {
		volume, host := t.TempDir(), t.TempDir()
		must(0, errors.Join(os.CopyFS(host, fstest.MapFS{segment: {Data: []byte("secret")}}),
			os.MkdirAll(filepath.Join(volume, filepath.Dir(link)), 0o700),
			os.Symlink(filepath.Join(host, link), filepath.Join(volume, link))))
		_ = Span{Layout{"d", 1, 1 << 20}, "label", 0, 1}.AddToDirectory(volume, strings.NewReader("x"))
		if got := string(must(os.ReadFile(filepath.Join(host, segment)))); got != "secret" {
			t.Errorf("a link at %s has changed the host's file", link)
		}
	}
}
