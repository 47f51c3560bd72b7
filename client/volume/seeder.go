package volume

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/api/brief"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/model"
	"cube/internal/lib/seed"
	"cube/internal/lib/share"
)

const (
	// seedAttribute is the extended attribute of a volume's directory that holds its seedRecord. It is no file, and yet
	// it goes wherever the files go: to other nodes, into backups and into the trash.
	seedAttribute = "user.cube.seed"
	// keptListings is how many earlier seeds of a volume the node remembers, for restores of older backups.
	keptListings = 32
	// namedConflicts is how many files a refusal names.
	namedConflicts = 10
)

// seedRecord says which seed a volume has got. A task can change it, but only harms its own volume.
type seedRecord struct {
	Digest    string    `json:",omitempty"`
	Submitted time.Time `json:",omitzero"`  // when the latest version with that seed was submitted
	Partial   []string  `json:",omitempty"` // the seeds whose updates were interrupted
	Accepted  string    `json:",omitempty"` // the seed that may replace what the program has changed
}

func (r seedRecord) exists() bool { return r.Digest != "" || len(r.Partial) > 0 }

func readSeedRecord(dir string) (r seedRecord, err error) {
	buffer := make([]byte, maxXattr)
	size, err := unix.Getxattr(dir, seedAttribute, buffer)
	if errors.Is(err, unix.ENODATA) || errors.Is(err, unix.ENOTSUP) {
		return r, nil
	} else if err != nil {
		return r, fmt.Errorf("failed to read the volume's record: %w", err)
	}
	err = json.Unmarshal(buffer[:size], &r)
	invalid := func(digest string) bool { return digest != "" && api.CheckDigest(digest) != nil }
	if err != nil || invalid(r.Digest) || slices.ContainsFunc(r.Partial, invalid) {
		return seedRecord{}, nil
	}
	return r, nil
}

func (r seedRecord) write(dir string) error {
	text, err := json.Marshal(r)
	if err == nil {
		err = unix.Setxattr(dir, seedAttribute, text, 0)
	}
	if err != nil {
		return fmt.Errorf("failed to set an extended attribute on %s: %w", dir, err)
	}
	return atomicfile.SyncDir(dir)
}

// Seeder fills volumes from their seeds, and applies later seeds to them. It is safe for concurrent use.
type Seeder struct {
	// Dir keeps the listings of each volume's seeds, because a volume outlives the versions of its job.
	Dir   string
	locks share.Pool // one unit for each volume
}

// SeedSource provides the parts of seeds.
type SeedSource interface {
	// Listing returns nil if the servers no longer have the seed.
	Listing(ctx context.Context, digest string) ([]byte, error)
	// Content returns the archive with a seed's files.
	Content(ctx context.Context, digest string) (io.ReadCloser, error)
	// Secret returns a secret file of the seed that is being applied.
	Secret(ctx context.Context, name string) ([]byte, error)
}

// ErrSeedRefused marks the errors that only a new submission can fix.
var ErrSeedRefused = errors.New("nothing was changed")

// Apply brings a volume up to date with the seed of a job's version. If it fails, the volume is as it was, or the next
// call finishes or undoes the work. It leaves alone a volume whose files don't come from a seed.
func (s *Seeder) Apply(ctx context.Context, v *api.NodeVolume, j *api.Job, digest string, source SeedSource) error {
	if err := s.locks.Wait(ctx, v.Name, share.Each(1)); err != nil {
		return err
	}
	defer s.locks.Release(v.Name, 1)
	r, err := readSeedRecord(v.Path)
	switch {
	case errors.Is(err, fs.ErrPermission) && exists(s.listingPath(v.Name, digest)):
		return nil // The agent isn't root, and the program has closed the directory since it was filled.
	case err != nil, !r.exists() && !isEmpty(v.Path), r.outdates(j):
		return err
	}
	done := seedRecord{Digest: digest, Submitted: j.SubmittedAt}
	if j.OneOff != nil { // It is younger than its version, and must not hold back a later one.
		done.Submitted = r.Submitted
	}
	if r.Digest == digest && len(r.Partial) == 0 {
		if !exists(s.listingPath(v.Name, digest)) { // The volume was moved or restored.
			_, _ = s.listing(ctx, v.Name, digest, source) // The next update asks again.
		}
		if done.Accepted = r.Accepted; !done.Submitted.Equal(r.Submitted) {
			_ = done.write(v.Path) // A full disk must not keep the program from starting.
		}
		return nil
	}
	if err := s.update(ctx, v, r, digest, source); err != nil {
		return err
	}
	return done.write(v.Path)
}

// outdates reports whether the volume has the seed of a later version. An old instance that restarts during a
// deployment must not bring back its files. A time in the future comes from a clock that was wrong.
func (r seedRecord) outdates(j *api.Job) bool {
	return len(r.Partial) == 0 && r.Submitted.After(j.SubmittedAt) && time.Until(r.Submitted) < time.Minute
}

func (s *Seeder) update(ctx context.Context, v *api.NodeVolume, r seedRecord, digest string, source SeedSource) error {
	next, err := s.listing(ctx, v.Name, digest, source)
	if err != nil || next.Entries == nil {
		return cmp.Or(err, errors.New("the servers no longer have the seed"))
	}
	base, err := s.listing(ctx, v.Name, r.Digest, source)
	if err != nil {
		return err
	}
	u, err := s.plan(ctx, v, r, base, next)
	if u == nil {
		return err
	}
	defer u.close()
	switch {
	case r.Digest == "" && !next.Complete():
		return fmt.Errorf("%w, because this version lacks some of the files: run the job on the computer that has them", ErrSeedRefused)
	case len(u.conflicts) > 0 && r.Accepted != digest:
		return fmt.Errorf("%w, because the program has also changed %s: run the job again to see the choices",
			ErrSeedRefused, brief.List(u.conflicts, namedConflicts))
	}
	if err := u.stage(ctx, digest, source); err != nil {
		return err
	}
	if !slices.Contains(r.Partial, digest) {
		r.Partial = append(r.Partial, digest)
	}
	if err := r.write(v.Path); err != nil {
		return err
	}
	return u.commit()
}

// plan returns nil if the volume's last seed is unknown. Nobody can tell then who has changed a file.
func (s *Seeder) plan(ctx context.Context, v *api.NodeVolume, r seedRecord,
	base, next seed.Listing) (*seedUpdate, error) {
	if r.Digest != "" && base.Entries == nil && len(r.Partial) == 0 && !isEmpty(v.Path) {
		return nil, nil
	}
	bases := []seed.Listing{base}
	for _, digest := range r.Partial {
		if partial, err := seed.Parse(s.saved(v.Name, digest)); err == nil && partial.Entries != nil {
			bases = append(bases, partial)
		}
	}
	return planSeedUpdate(ctx, v.Path, bases, next)
}

// Check answers a server's question about a volume. It changes none of the volume's files.
func (s *Seeder) Check(ctx context.Context, v *api.NodeVolume, q model.SeedQuery) (a model.SeedAnswer, err error) {
	if err := s.locks.Wait(ctx, v.Name, share.Each(1)); err != nil {
		return a, err
	}
	defer s.locks.Release(v.Name, 1)
	r, err := readSeedRecord(v.Path)
	if err != nil {
		return a, err
	}
	saved, empty := s.saved(v.Name, r.Digest), isEmpty(v.Path)
	a = model.SeedAnswer{Digest: r.Digest, HasListing: saved != nil, Empty: empty, Foreign: !empty && !r.exists()}
	switch {
	case q.WantListing:
		a.Listing = saved
	case q.Compare:
		l, err := seed.Parse(saved)
		// A directory may be meant for data that the program only writes when it stops.
		a.Untouched = err == nil && l.Entries[l.File].Size > 0 && l.Complete() && holdsOnly(ctx, v.Path, l)
	case q.Accept != "":
		r.Accepted = q.Accept
		return a, r.write(v.Path)
	case q.Next != nil:
		if saved == nil && q.Base != nil && r.Digest != "" {
			saved = q.Base
			if err := s.save(v.Name, r.Digest, saved); err != nil {
				return a, err
			}
		}
		base, err := seed.Parse(saved)
		if err != nil {
			return a, err
		}
		next, err := seed.Parse(q.Next)
		if err != nil {
			return a, err
		}
		u, err := s.plan(ctx, v, r, base, next)
		if u == nil {
			return a, err
		}
		defer u.close()
		a.Conflicts = brief.List(u.conflicts, namedConflicts)
	}
	return a, nil
}

func (s *Seeder) listingPath(volume, digest string) string {
	return filepath.Join(s.Dir, volume, strings.TrimPrefix(digest, "sha256:")+".json")
}

// saved returns nil if the node doesn't have the listing.
func (s *Seeder) saved(volume, digest string) []byte {
	data, err := os.ReadFile(s.listingPath(volume, digest))
	if err != nil {
		return nil
	}
	return data
}

// listing returns the zero value if neither the node nor the servers have the seed.
func (s *Seeder) listing(ctx context.Context, volume, digest string, source SeedSource) (l seed.Listing, err error) {
	data := s.saved(volume, digest)
	if data == nil && digest != "" {
		data, err = source.Listing(ctx, digest)
	}
	if err == nil {
		l, err = seed.Parse(data)
	}
	if err == nil && data != nil {
		err = s.save(volume, digest, data)
	}
	return l, err
}

// save writes a listing, and removes those that have not been saved for the longest time.
func (s *Seeder) save(volume, digest string, data []byte) error {
	dir := filepath.Join(s.Dir, volume)
	entries, _ := os.ReadDir(dir) // missing at first
	var files []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, f := range files[min(len(files), keptListings):] {
		_ = os.Remove(filepath.Join(dir, f.Name())) // It only takes space.
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return atomicfile.Write(s.listingPath(volume, digest), data)
}

// Forget removes the listings of the volumes that the node no longer has, not even in its trash.
func (s *Seeder) Forget(has func(volume string) bool) {
	entries, _ := os.ReadDir(s.Dir) // missing until a volume has a seed
	for _, e := range entries {
		if !has(e.Name()) {
			_ = os.RemoveAll(filepath.Join(s.Dir, e.Name())) // The next call tries again.
		}
	}
}
