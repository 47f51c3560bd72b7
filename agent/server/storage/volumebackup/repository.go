package volumebackup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/internal/lib/restic"
	"cube/internal/lib/stall"
)

// stallTimeout ends an operation that neither uses the repository nor reports progress.
const stallTimeout = 15 * time.Minute

func untilStalled(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return stall.WithTimeout(ctx, d, failure("no progress for %.0fm", d.Minutes()))
}

// repository is a restic repository in a store.
type repository struct {
	store
	name string // NAMESPACE/VOLUME/GENERATION
}

func newRepositoryName(namespace, volume string, now time.Time) string {
	return path.Join(namespace, volume, now.UTC().Format("20060102-150405-")+strings.ToLower(rand.Text()[:8]))
}

func (r repository) folder() string            { return r.path("restic", r.name) }
func (r repository) record(file string) string { return r.path("manifests", r.name, file) }
func (r repository) password() string          { return r.key.VolumeBackupPassword(r.name) }
func (r repository) holds(m *manifest) bool {
	return m.repository.name == r.name && m.repository.to == r.to
}

// files returns the names of the files in one of restic's folders, or of all files.
func (r repository) files(ctx context.Context, folder string) (names []string, _ error) {
	ctx, cancel := untilStalled(ctx, stallTimeout)
	defer cancel()
	files, err := r.Files(ctx, path.Join(r.folder(), folder))
	for _, f := range files {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	return names, err
}

func (r repository) isMissing(ctx context.Context) (bool, error) {
	if _, err := r.Size(ctx, path.Join(r.folder(), "config")); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	files, err := r.files(ctx, "")
	return len(files) == 0, err
}

// serve lets operation use the repository. It returns once all requests have ended.
func (r repository) serve(ctx context.Context, access backup.Access,
	operation func(ctx context.Context, h http.Handler) error) (*backup.Handler, error) {
	ctx, release := stall.WithMinimum(ctx, minDailyBytes, 24*time.Hour,
		failure("timed out: less than %s was transferred in 24h", api.FormatBytes(minDailyBytes)))
	defer release()
	ctx, cancel := untilStalled(ctx, stallTimeout)
	defer cancel()

	h := backup.RepositoryHandler(r.Store, r.folder(), access)
	var requests sync.RWMutex
	// On return, wait for the running requests, and never unlock, so that later ones are refused. A write that lands
	// after a rollback would leave an index without its data.
	defer requests.Lock()
	guarded := http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		// A deposed leader must not delete what its successor relies on.
		deposed := req.Method == http.MethodDelete && r.leads(ctx) != nil
		if deposed {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		if !requests.TryRLock() { // serve is returning, or has returned.
			w.WriteHeader(http.StatusForbidden)
			return
		}
		defer requests.RUnlock()
		if strings.HasPrefix(req.URL.Path, "/locks/") { // restic renews its lock even if it is stuck.
			req = req.WithContext(stall.WithoutProgress(req.Context()))
		}
		h.ServeHTTP(w, req)
	})
	err := h.Run(ctx, func(ctx context.Context) error { return operation(ctx, guarded) })
	if err != nil {
		err = cmp.Or(context.Cause(ctx), err)
	}
	if errors.Is(err, backup.ErrDamaged) {
		err = failure("%w", err)
	}
	return h, err
}

// run runs restic on this server.
func (r repository) run(ctx context.Context, access backup.Access,
	command func(restic.Repository, context.Context) error) error {
	_, err := r.serve(ctx, access, func(ctx context.Context, h http.Handler) error {
		repository := restic.Repository{Handler: h, Password: r.password(), TempDir: r.tempDir, Twin: r.twin}
		if err := command(repository, ctx); err != nil {
			return failure("%w", err) // The handler tells restic nothing about the store.
		}
		return nil
	})
	return err
}

func (r repository) delete(ctx context.Context, files ...string) error {
	ctx, cancel := untilStalled(ctx, stallTimeout)
	defer cancel()
	for _, name := range files {
		if err := r.leads(ctx); err != nil {
			return err
		}
		if err := r.Delete(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

func (r repository) put(ctx context.Context, name string, content []byte) error {
	ctx, cancel := untilStalled(ctx, stallTimeout)
	defer cancel()
	if err := r.leads(ctx); err != nil {
		return err
	}
	return r.Put(ctx, name, content)
}

// deleteExcept deletes the files in the folders that keep doesn't list. keep must be sorted.
func (r repository) deleteExcept(ctx context.Context, keep []string, folders ...string) error {
	for _, folder := range folders {
		files, err := r.files(ctx, folder)
		if err != nil {
			return err
		}
		files = slices.DeleteFunc(files, func(name string) bool {
			_, found := slices.BinarySearch(keep, name)
			return found
		})
		if err := r.delete(ctx, files...); err != nil {
			return err
		}
	}
	return nil
}

// tidy deletes restic's locks and a node's incoming files. They are all stale, because the leader runs one operation at
// a time.
func (r repository) tidy(ctx context.Context) error {
	return r.deleteExcept(ctx, nil, "locks", backup.IncomingFolder)
}

// accept reads back what a node has stored through h. The data only enters the repository if all of it is sound.
func (r repository) accept(ctx context.Context, h *backup.Handler, m *manifest) error {
	err := r.run(ctx, backup.ReadOnly, func(p restic.Repository, ctx context.Context) error {
		if len(h.Stored("index")) == 0 { // Nothing has changed. restic ignores packs that no index names.
			return nil
		}
		return p.VerifyIndexes(ctx, h.IncomingIndexes(ctx), h.Stored("data"))
	})
	err = cmp.Or(h.Err(), err)
	if err == nil {
		err = r.leads(ctx)
	}
	if err != nil {
		return fmt.Errorf("failed to verify the data from node %s: %w", m.NodeName, err)
	}
	if err := h.Accept(ctx, m.ID); err != nil {
		return err
	}
	return r.tidy(ctx)
}

// rollBack deletes what was added since the files were listed. At no point does a file refer to a deleted one.
func (r repository) rollBack(ctx context.Context, before []string) error {
	return r.deleteExcept(ctx, before, "snapshots", "index", "")
}

func isDamage(err error) bool {
	return errors.Is(err, backup.ErrDamaged) || errors.Is(err, restic.ErrDamaged)
}

// check checks that the backups are complete, and reads a subset of the data (see restic.Repository.Check).
func (r repository) check(ctx context.Context, backups []*manifest, subset string) error {
	files, err := r.files(ctx, "")
	if err != nil {
		return err
	}
	needed := []string{"config"}
	for _, m := range backups {
		needed = append(needed, "snapshots/"+m.ID)
	}
	for _, name := range needed {
		if _, found := slices.BinarySearch(files, path.Join(r.folder(), name)); !found {
			return failure("%w: file %.18s is missing", backup.ErrDamaged, name)
		}
	}
	return r.run(ctx, backup.ReadOnly, func(p restic.Repository, ctx context.Context) error {
		return p.Check(ctx, subset)
	})
}

// checkNotEmpty reads the beginning of a backup.
func (r repository) checkNotEmpty(ctx context.Context, m *manifest) error {
	return r.run(ctx, backup.ReadOnly, func(p restic.Repository, ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		content := &firstContent{tar: !m.Dump, stop: cancel}
		err := p.Dump(ctx, m.ID, m.pathOf(""), content)
		if !content.found {
			return cmp.Or(err, errors.New("the backup is empty"))
		}
		return nil
	})
}

// pathOf returns the name of a file in the snapshot. An empty name selects everything.
func (m *manifest) pathOf(name string) string {
	if m.Dump {
		name = cmp.Or(name, restic.DumpFile)
	}
	return path.Join("/", name)
}

// firstContent stops its source as soon as that has produced something.
type firstContent struct {
	tar   bool // An empty archive consists of zeros.
	stop  func()
	found bool
}

func (f *firstContent) Write(p []byte) (int, error) {
	if slices.ContainsFunc(p, func(b byte) bool { return b != 0 || !f.tar }) {
		f.found = true
		f.stop()
	}
	return len(p), nil
}
