package volume

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/model"
	"cube/internal/lib/seed"
)

// seeded is a volume, and the servers that have its seeds. Files are written as "a=1 dir/b=2 link=@target".
type seeded struct {
	t        *testing.T
	seeder   *Seeder
	volume   api.NodeVolume
	listings map[string][]byte
	contents map[string][]byte
}

func newSeeded(t *testing.T) *seeded {
	return &seeded{t, &Seeder{Dir: t.TempDir()}, api.NodeVolume{Name: "v", Path: t.TempDir()}, map[string][]byte{},
		map[string][]byte{}}
}

func (s *seeded) Listing(_ context.Context, digest string) ([]byte, error) {
	return s.listings[digest], nil
}

func (s *seeded) Content(_ context.Context, digest string) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(s.contents[digest])), nil
}

func (s *seeded) Secret(context.Context, string) ([]byte, error) { return nil, fs.ErrNotExist }

func (s *seeded) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *seeded) upload(files string) (digest string) {
	l := seed.Listing{Entries: map[string]seed.Entry{".": {Kind: seed.Dir, Mode: 0o755}}}
	var content bytes.Buffer
	archive := tar.NewWriter(&content)
	for file := range strings.FieldsSeq(files) {
		name, text, _ := strings.Cut(file, "=")
		sum, _ := seed.Sum(strings.NewReader(text), "")
		l.Entries[name] = seed.Entry{Kind: seed.File, Content: sum, Size: int64(len(text)), Mode: 0o644}
		l.Entries[path.Dir(name)] = l.Entries["."]
		s.ok(archive.WriteHeader(&tar.Header{Name: name, Size: int64(len(text))}))
		fmt.Fprint(archive, text)
	}
	listing, err := json.Marshal(l)
	s.ok(err)
	s.ok(archive.Close())
	digest = fmt.Sprintf("sha256:%x", sha256.Sum256(listing))
	s.listings[digest], s.contents[digest] = listing, content.Bytes()
	return digest
}

func (s *seeded) apply(version int64, digest string) error {
	return s.seeder.Apply(s.t.Context(), &s.volume, &api.Job{SubmittedAt: time.Unix(version, 0)}, digest, s)
}

// programWrites deletes the files that have no content.
func (s *seeded) programWrites(files string) {
	for file := range strings.FieldsSeq(files) {
		name, text, _ := strings.Cut(file, "=")
		name = filepath.Join(s.volume.Path, name)
		s.ok(os.RemoveAll(name))
		if target, ok := strings.CutPrefix(text, "@"); ok {
			s.ok(os.Symlink(target, name))
		} else if text != "" {
			s.ok(os.WriteFile(name, []byte(text), 0o644))
		}
	}
}

func (s *seeded) files() string {
	var all []string
	root := os.DirFS(s.volume.Path)
	s.ok(fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if text, _ := fs.ReadFile(root, name); err == nil && !d.IsDir() {
			all = append(all, name+"="+string(text))
		}
		return err
	}))
	return strings.Join(all, " ")
}

func (s *seeded) has(want string) {
	s.t.Helper()
	if got := s.files(); got != want {
		s.t.Fatalf("the volume has %q, want %q", got, want)
	}
}

func TestSeedMerge(t *testing.T) {
	for _, c := range []struct{ name, base, program, next, conflicts, want string }{
		{"separate changes", "a=1 b=1 c=1 d=1", "b=p d e=p", "a=2 b=1 d=1 f=2", "", "a=2 b=p e=p f=2"},
		{"equal changes", "a=1 b=1", "a=2 b c=2", "a=2 c=2", "", "a=2 c=2"},
		{"both edit", "a=1 b=1", "b=p b.cube-old=o", "a=2 b=2", "b", "a=2 b=2 b.cube-old=o b.cube-old-2=p"},
		{"edit and delete", "a=1 b=1", "a=p b", "b=2", "a, b", "a.cube-old=p b=2"},
		{"both add", "", "a=p", "a=2", "a", "a=2 a.cube-old=p"},
		{"deleted directory with data", "d/a=1", "d/b=p", "", "", "d/b=p"},
		{"new file in a deleted directory", "d/a=1", "d", "d/a=1 d/b=2", "", "d/b=2"},
		{"kinds swap", "d/a=1 f=1", "", "d=2 f/a=2", "", "d=2 f/a=2"},
		{"file over data", "d/a=1", "d/b=p", "d=2", "d", "d=2 d.cube-old/b=p"},
		{"planted link", "d/a=1", "d=@..", "d/a=1 d/b=2", "d", "d/b=2 d.cube-old="},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSeeded(t)
			s.ok(s.apply(1, s.upload(c.base)))
			s.has(c.base)
			s.programWrites(c.program)
			before, next := s.files(), s.upload(c.next)
			a, err := s.seeder.Check(t.Context(), &s.volume, model.SeedQuery{Next: s.listings[next]})
			if err != nil || a.Conflicts != c.conflicts {
				t.Fatalf("conflicts: %q, %v", a.Conflicts, err)
			}
			if c.conflicts != "" {
				if err := s.apply(2, next); !errors.Is(err, ErrSeedRefused) {
					t.Fatalf("without consent: %v", err)
				}
				_, err = s.seeder.Check(t.Context(), &s.volume, model.SeedQuery{Accept: next})
			}
			s.has(before)
			s.ok(err)
			s.ok(s.apply(2, next))
			s.has(c.want)
		})
	}
}

func TestSeedInterrupted(t *testing.T) {
	s := newSeeded(t)
	one, two := s.upload("a=1 b=1"), s.upload("a=2 b=2 c=2")
	s.ok(s.apply(1, one))
	s.contents[two] = s.contents[two][:1024] // The download breaks after the first file.
	if s.apply(2, two) == nil {
		t.Fatal("half a download was accepted")
	}
	s.has("a=1 b=1")

	s.ok(seedRecord{Digest: one, Partial: []string{two}}.write(s.volume.Path)) // a crash between two renames
	s.programWrites("a=2 c=2")
	s.ok(s.apply(3, one))
	s.has("a=1 b=1")
}

func TestSeedHistory(t *testing.T) {
	s := newSeeded(t)
	one, two := s.upload("a=1"), s.upload("a=2")
	s.ok(s.apply(1, one))
	s.ok(s.apply(2, two))
	s.ok(s.apply(1, one))
	s.has("a=2") // An old instance has restarted.

	delete(s.listings, two) // The job was purged.
	s.ok(s.apply(3, one))
	s.has("a=1")

	move := func() {
		to := filepath.Join(t.TempDir(), "moved")
		s.ok(copyTree(s.volume.Path, to))
		s.volume.Path, s.seeder = to, &Seeder{Dir: t.TempDir()}
	}
	move()
	s.ok(s.apply(4, s.upload("a=4")))
	s.has("a=4")

	move()
	clear(s.listings) // Nobody knows the base.
	s.ok(s.apply(5, s.upload("a=5")))
	s.ok(s.apply(6, s.upload("a=5 b=6")))
	s.has("a=4 b=6")
}

func TestSeedLeavesOtherDataAlone(t *testing.T) {
	s := newSeeded(t)
	s.programWrites("imported=1")
	s.ok(s.apply(1, s.upload("a=1")))
	s.ok(s.apply(2, s.upload("a=2")))
	s.has("imported=1")
}
