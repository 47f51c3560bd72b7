package volumebackup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/internal/lib/restic"
	"cube/internal/protocol/seal"
)

const (
	maxManifestSize = 256 << 10 // bytes; most of it is for the extended attributes of the volume's directory
	listTimeout     = 2 * time.Minute
	parallelReads   = 8
	damageFile      = "damaged"
	manifestSuffix  = ".manifest"
)

// store is one cluster's part of a backup.Store:
//
//	volumes/CLUSTER/restic/NAMESPACE/VOLUME/GENERATION/                a repository
//	volumes/CLUSTER/manifests/NAMESPACE/VOLUME/GENERATION/ID.manifest  one of its backups
//	volumes/CLUSTER/manifests/NAMESPACE/VOLUME/GENERATION/damaged      present if it has failed a check
//	volumes/CLUSTER/log/NAMESPACE/VOLUME/ARCHIVE/                      a database's log; see walarchive.Archive
//	volumes/CLUSTER/log/NAMESPACE/VOLUME/ARCHIVE.ID/                   the part of it that one base needs to start
//
// The manifests have their own tree so that listing them doesn't list all data. CLUSTER is derived from the recovery
// key, so that key is all it takes to find the backups.
type store struct {
	backup.Store
	to         string
	alias      string // stands in for the address if the caller may not see it
	key        *seal.Key
	ancestry   api.Ancestry                // of this cluster
	leads      func(context.Context) error // fails once another server may be writing to the store
	leadership context.Context             // for cleaning up after a caller who has left
	tempDir    string                      // see restic.Repository
	twin       restic.Twin
}

func (s store) path(parts ...string) string {
	return path.Join("volumes", s.key.VolumeBackupFolder(), path.Join(parts...))
}

// listing is what a store has for some volumes.
type listing struct {
	backups []*manifest // newest first
	invalid []string    // files that look like manifests, but can't be decrypted
	tooOld  bool        // there are manifests under the name that builds before commit 21961ab5 gave them
}

// list reads the manifests below a folder, such as NAMESPACE/VOLUME, of the volumes that are selected.
func (s store) list(ctx context.Context, folder string, selects func(namespace, volume string) bool) (listing, error) {
	ctx, cancel := untilStalled(ctx, listTimeout)
	defer cancel()
	files, err := s.Files(ctx, s.path("manifests", folder))
	if err != nil {
		return listing{}, err
	}
	byRepository := map[string][]backup.File{}
	for _, f := range files {
		name := path.Dir(strings.TrimPrefix(f.Name, s.path("manifests")+"/"))
		if parts := strings.Split(name, "/"); len(parts) == 3 && selects(parts[0], parts[1]) {
			byRepository[name] = append(byRepository[name], f)
		}
	}
	var out listing
	for _, name := range slices.Sorted(maps.Keys(byRepository)) {
		if err := out.add(ctx, repository{s, name}, byRepository[name]); err != nil {
			return listing{}, err
		}
	}
	slices.SortStableFunc(out.backups, func(a, b *manifest) int {
		return cmp.Or(cmp.Compare(b.Sequence, a.Sequence), b.Time.Compare(a.Time))
	})
	thin(out.backups, time.Now())
	return out, nil
}

// add reads a repository's manifests, unless the operator has deleted the repository.
func (l *listing) add(ctx context.Context, r repository, files []backup.File) error {
	if gone, err := r.isMissing(ctx); gone || err != nil {
		return err
	}
	damaged := slices.ContainsFunc(files, func(f backup.File) bool { return f.Name == r.record(damageFile) })
	read, invalid := make([]*manifest, len(files)), make([]bool, len(files))
	var all errgroup.Group
	all.SetLimit(parallelReads)
	for i, f := range files {
		l.tooOld = l.tooOld || path.Ext(f.Name) == ".json"
		if path.Ext(f.Name) != manifestSuffix {
			continue
		}
		all.Go(func() (err error) {
			read[i], err = r.readManifest(ctx, f)
			// Retention may have deleted the file since it was listed.
			invalid[i] = errors.Is(err, errAltered)
			if invalid[i] || errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	for i, m := range read {
		if invalid[i] {
			l.invalid = append(l.invalid, files[i].Name)
		} else if m != nil {
			m.Damaged = damaged || slices.Contains(invalid, true)
			m.Foreign = !r.ancestry.Includes(m.Ancestry, m.Time)
			l.backups = append(l.backups, m)
		}
	}
	return nil
}

var errAltered = errors.New("the manifest was altered")

func (r repository) readManifest(ctx context.Context, f backup.File) (*manifest, error) {
	if f.Size > maxManifestSize {
		return nil, errAltered
	}
	content, err := r.Get(ctx, f.Name, maxManifestSize)
	if err != nil {
		return nil, err
	}
	body, err := r.key.Open(manifestLabel(f.Name), content)
	if err != nil {
		return nil, errAltered
	}
	m := &manifest{repository: r}
	m.format, err = manifestFormat.Unmarshal(body, m)
	if err != nil {
		return nil, failure("cannot read backup %.8s of %s: %w", path.Base(f.Name), path.Dir(r.name), err)
	}
	return m, nil
}

// nameFor returns the store's name as the caller may see it.
func (s store) nameFor(p *api.Permissions) string {
	if p.SeesAll() {
		return s.to
	}
	return s.alias
}

// failure returns an error that says nothing about the store, so that a volume's users may see it.
func failure(format string, args ...any) error {
	return public{api.Errorf(api.CodeConflict, format, args...)}
}

// public marks an error that says nothing about the store.
type public struct{ error }

func (p public) Unwrap() error { return p.error }

// errorFor hides what an error may say about the operator's infrastructure, unless the caller sees all namespaces.
func errorFor(p *api.Permissions, err error) error {
	if err == nil || p.SeesAll() {
		return err
	}
	if shown, ok := errors.AsType[public](err); ok {
		return shown
	}
	return failure("the store failed: ask an operator for details")
}

// where returns the backups for which keep is true.
func where(backups []*manifest, keep func(*manifest) bool) []*manifest {
	return slices.DeleteFunc(slices.Clone(backups), func(m *manifest) bool { return !keep(m) })
}
