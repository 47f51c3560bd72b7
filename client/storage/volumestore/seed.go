package volumestore

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/seed"
	"cube/internal/lib/share"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	// seedMove is the prefix of api.TrashedCopy.Move for files that a seed has replaced.
	seedMove = "seed-"
	// trashedSeeds limits those copies for each volume, or a day of edits would leave the trash no room for real data.
	trashedSeeds = 3
)

// SeedSource provides the parts of a seed.
type SeedSource interface {
	Listing(ctx context.Context) (seed.Listing, error)
	// Content returns the archive with its files.
	Content(ctx context.Context) (io.ReadCloser, error)
	// Secret returns one of its secret files.
	Secret(ctx context.Context, name string) ([]byte, error)
}

// SeedOrder describes an instance that is about to start on a volume.
type SeedOrder struct {
	Job    *api.Job
	Seed   api.Seed // zero if the instance only has to wait for the end of a replacement
	Source SeedSource
	Mounts []api.VolumeMount
	// StopWriters returns when nothing else writes to the volume.
	StopWriters func(context.Context) error
}

// ApplySeed fills a new volume from its seed, or replaces an earlier seed that no program has changed. It never writes
// to any other volume. The files change all at once, as in a restore, and the old ones go to the trash.
func (s *Store) ApplySeed(ctx context.Context, v *api.NodeVolume, o SeedOrder) error {
	if err := s.seeding.Wait(ctx, v.Name, share.Each(1)); err != nil {
		return err
	}
	defer s.seeding.Release(v.Name, 1)
	defer o.noteStart(v.Path)
	r := readSeedRecord(v.Path)
	besideService := o.Job.OneOff != nil && !o.Job.OneOff.Exclusive
	neverSeeded := r.Digest == ""
	replacesEarlierSeed := o.Seed.Use == api.SeedReplaces && !besideService
	wanted := o.Seed.HasContent() && (neverSeeded || replacesEarlierSeed)
	if !wanted {
		return nil
	}
	if r.Digest == o.Seed.Digest || r.outdates(o.Job) {
		return nil
	}
	if _, ok := r.untouched(ctx, v); !ok {
		return ctx.Err()
	}
	l, err := o.Source.Listing(ctx)
	if err != nil {
		return err
	}
	onlyRoot := len(l.Entries) == 1
	if onlyRoot && !isEmpty(v.Path) {
		return nil // A seed without files never empties a volume. Its source directory may just be missing.
	}
	if ok, err := o.stopWritersAndCompare(ctx, v, r); !ok {
		return err
	}
	return s.replaceWithSeed(ctx, v, l, o, r)
}

// stopWritersAndCompare reports whether the volume still has nothing but the seed in r. It stops the writers first,
// because a database may only write its files when it stops.
func (o SeedOrder) stopWritersAndCompare(ctx context.Context, v *api.NodeVolume, r seedRecord) (bool, error) {
	if err := o.StopWriters(ctx); err != nil {
		return false, err
	}
	_, ok := r.untouched(ctx, v)
	return ok, ctx.Err()
}

// noteStart updates the record of a volume that has one.
func (o SeedOrder) noteStart(dir string) {
	r := readSeedRecord(dir)
	before := r.encode()
	// Skip a one-off job. It is submitted after the version that it runs, so its time could outdate a later version.
	if r.Digest == o.Seed.Digest && o.Job.OneOff == nil && !r.outdates(o.Job) {
		r.Submitted = o.Job.SubmittedAt
	}
	for _, m := range o.Mounts {
		for _, path := range m.Covered {
			name := m.Find(path)
			if !exists(filepath.Join(dir, name)) && !slices.Contains(r.MountPoints, name) {
				r.MountPoints = append(r.MountPoints, name)
			}
		}
	}
	if r.Digest != "" && !bytes.Equal(before, r.encode()) {
		_ = unix.Setxattr(dir, seedAttribute, r.encode(), 0) // A full disk must not keep the program from starting.
	}
}

func (s *Store) replaceWithSeed(ctx context.Context, v *api.NodeVolume, l seed.Listing, o SeedOrder,
	old seedRecord) error {
	r := seedRecord{Digest: o.Seed.Digest, Submitted: old.Submitted, Size: l.Size()}
	top := l.Entries["."]
	root := rpc.VolumeRoot{UID: uint32(top.UID), GID: uint32(top.GID), Mode: top.UnixMode(), Modified: time.Now(),
		Xattrs: map[string][]byte{}}
	fill := func(dir string, _ func(int64)) (err error) {
		if err := WriteSeed(ctx, dir, l, o.Source); err != nil {
			return err
		}
		_, r.Sum, err = r.scan(ctx, dir)
		root.Xattrs[seedAttribute] = r.encode() // The record changes together with the files.
		return err
	}
	onlyRoot := len(l.Entries) == 1
	if onlyRoot { // Restore rejects a source without files, so write to the volume directly.
		if err := fill(v.Path, nil); err != nil {
			return err
		}
		return writeRoot(v.Path, root)
	}
	c := model.VolumeChange{Name: v.Name, Request: seedMove + newID(), Overwrite: !isEmpty(v.Path)}
	c.NoUndo = !c.Overwrite
	if err := s.Restore(rpc.RestoreOrder{Change: c, Root: root}, fill); err != nil {
		return err
	}
	ok, err := o.stopWritersAndCompare(ctx, v, old) // An instance may have started during the download.
	s.mu.Lock()
	defer s.mu.Unlock()
	if !ok {
		return errors.Join(err, s.discardStaged(c))
	}
	err = s.replaceFiles(c)
	earlier := slices.DeleteFunc(s.trash(), func(t api.TrashedCopy) bool {
		return t.Volume != v.Name || !strings.HasPrefix(t.Move, seedMove)
	})
	for _, t := range earlier[:max(0, len(earlier)-trashedSeeds)] {
		_ = s.erase(v.Name, t.ID) // Otherwise, it expires later.
	}
	return err
}

// CheckSeed answers a server's question about a volume. It changes nothing.
func (s *Store) CheckSeed(ctx context.Context, v *api.NodeVolume, q model.SeedQuery) (a model.SeedAnswer, _ error) {
	if err := s.seeding.Wait(ctx, v.Name, share.Each(1)); err != nil {
		return a, err
	}
	defer s.seeding.Release(v.Name, 1)
	r := readSeedRecord(v.Path)
	files, untouched := r.untouched(ctx, v)
	a = model.SeedAnswer{Digest: r.Digest, Size: r.Size, Empty: isEmpty(v.Path), Untouched: untouched}
	if q.WantFiles && untouched {
		a.Files = files
	}
	return a, ctx.Err()
}

// WriteSeed writes the files of a seed to an empty directory.
func WriteSeed(ctx context.Context, dir string, l seed.Listing, source SeedSource) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	missing := map[string]seed.Entry{}
	for _, name := range l.Names() {
		e := l.Entries[name]
		switch {
		case e.Kind == seed.Dir:
			err = root.MkdirAll(name, 0o700)
		case e.Kind == seed.Link:
			err = root.Symlink(e.Content, name)
		case e.Salt == "": // an ordinary file, which comes from the archive
			missing[name] = e
		default: // a secret file
			var content []byte
			content, err = source.Secret(ctx, name)
			if err == nil {
				err = writeEntry(root, name, e, bytes.NewReader(content))
			}
		}
		if err != nil {
			return err
		}
	}
	if err := download(ctx, root, source, missing); err != nil {
		return fmt.Errorf("failed to copy the files: %w", err)
	}
	for _, name := range slices.Backward(l.Names()) {
		if err := setMetadata(root, name, l.Entries[name]); err != nil {
			return err
		}
	}
	return nil
}

func download(ctx context.Context, root *os.Root, source SeedSource, missing map[string]seed.Entry) error {
	content, err := source.Content(ctx)
	if err != nil {
		return err
	}
	defer content.Close()
	archive := tar.NewReader(content)
	for len(missing) > 0 {
		h, err := archive.Next()
		if err != nil {
			return err
		}
		if err := writeEntry(root, h.Name, missing[h.Name], archive); err != nil {
			return err
		}
		delete(missing, h.Name)
	}
	return nil
}

func writeEntry(root *os.Root, name string, e seed.Entry, content io.Reader) error {
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	sum, err := seed.Sum(io.TeeReader(io.LimitReader(content, e.Size), f), e.Salt)
	closeErr := f.Close()
	if err == nil && sum != e.Content {
		return fmt.Errorf("%.80q has the wrong checksum", name)
	}
	return cmp.Or(err, closeErr)
}

// setMetadata only sets the owner if the agent is root, like a restore.
func setMetadata(root *os.Root, name string, e seed.Entry) error {
	if os.Geteuid() == 0 {
		if err := root.Lchown(name, e.UID, e.GID); err != nil {
			return err
		}
	}
	if e.Kind == seed.Link {
		return nil
	}
	if e.Modified != 0 {
		if err := root.Chtimes(name, time.Time{}, time.Unix(0, e.Modified)); err != nil {
			return err
		}
	}
	return root.Chmod(name, e.Mode)
}
