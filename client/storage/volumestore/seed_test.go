package volumestore

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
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
	"cube/internal/lib/seed"
	"cube/internal/model"
)

// seeded is a volume, and the servers that have its next seed. Files are written as "a=1 dir/b=2 link=@target".
type seeded struct {
	t       *testing.T
	store   *Store
	volume  api.NodeVolume
	listing seed.Listing
	content []byte
	atStop  string // what the program writes when it stops
}

func newSeeded(t *testing.T) *seeded {
	s := &seeded{t: t, store: New(t.TempDir(), nil, nil)}
	done, err := s.store.Change(model.VolumeChange{Step: model.VolumeMake, Name: "v"})
	s.ok(err)
	s.volume = done.Volume
	return s
}

func (s *seeded) Listing(context.Context) (seed.Listing, error) { return s.listing, nil }

func (s *seeded) Content(context.Context) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(s.content)), nil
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
	s.listing, s.content = l, content.Bytes()
	return digest
}

func (s *seeded) apply(version int64, digest string) error {
	return s.store.ApplySeed(s.t.Context(), &s.volume, SeedOrder{Job: &api.Job{SubmittedAt: time.Unix(version, 0)},
		Seed: api.Seed{Digest: digest}, Source: s,
		Mounts: []api.VolumeMount{{Path: "/v", Covered: []string{"/v/point"}}},
		StopWriters: func(context.Context) error {
			s.programWrites(s.atStop)
			return nil
		}})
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

func TestSeedNeverTouchesWhatAProgramHasChanged(t *testing.T) {
	for _, change := range []string{"a=p", "a=longer", "a", "a d", "new=p", "d/b", "d=@..", "a=@d/b", "point=p"} {
		for _, whenItStops := range []bool{false, true} {
			s, want := newSeeded(t), newSeeded(t)
			want.ok(want.apply(1, want.upload("a=1 d/b=1")))
			want.programWrites(change)
			s.ok(s.apply(1, s.upload("a=1 d/b=1")))
			if whenItStops {
				s.atStop = change
			} else {
				s.programWrites(change)
			}
			s.ok(s.apply(2, s.upload("a=2 c=2")))
			s.has(want.files())
		}
	}
}

func TestSeedReplacesAnUntouchedOne(t *testing.T) {
	s := newSeeded(t)
	s.ok(s.apply(1, s.upload("")))
	s.ok(s.apply(2, s.upload("a=1 d/b=1")))
	s.ok(os.WriteFile(s.volume.Path+"/point", nil, 0o755)) // as Docker does
	s.ok(os.Chmod(s.volume.Path+"/a", 0o600))
	broken := s.upload("a=2 d=2")
	s.content = s.content[:1024]
	if s.apply(3, broken) == nil {
		t.Fatal("half a download was accepted")
	}
	s.has("a=1 d/b=1 point=")
	s.ok(s.apply(3, s.upload("a=2 d=2")))
	s.ok(s.apply(2, s.upload("a=1 d/b=1"))) // An old instance starts.
	s.has("a=2 d=2")
	if trash := s.store.Trash(); len(trash) != 1 || !exists(trash[0].Path+"/d/b") {
		t.Fatalf("the trash has %+v", trash)
	}
	for version := range int64(5) {
		s.ok(s.apply(4+version, s.upload(fmt.Sprint("a=", version))))
	}
	if n := len(s.store.Trash()); n != trashedSeeds {
		t.Fatalf("the trash has %d copies", n)
	}
	s.volume.Restore = "a move"
	s.ok(s.apply(9, s.upload("a=9")))
	s.has("a=4")
}

func TestSeedLeavesOtherDataAlone(t *testing.T) {
	s := newSeeded(t)
	s.programWrites("imported=1")
	s.ok(s.apply(1, s.upload("a=1")))
	s.ok(s.apply(2, s.upload("a=2")))
	s.has("imported=1")
}
