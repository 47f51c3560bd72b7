// Package artifactcache keeps a node's copies of artifacts. It fetches each one once, from the cluster's image store
// or from a URL. Neither the web servers nor the archives are trusted. See ../DESIGN.md.
package artifactcache

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
	"cube/internal/lib/sysmem"
	"cube/internal/model"
)

// Config is what a Cache needs from its node.
type Config struct {
	Dir string // an absolute path
	// Links returns the links that Cache.Link has created and that still exist.
	Links func() ([]string, error)
	// Disk returns the size and the free space of Dir's file system, in bytes.
	Disk func() (size, free int64, err error)
}

// Cache is a directory with one entry for each api.Artifact.CacheKey. An entry that exists is complete and never
// changes. Cache implements driver.ImageStore, so that it is cleaned up like images. It is safe for concurrent use.
type Cache struct {
	cfg    Config
	locks  share.Pool // one unit for each key, held while the entry is created, linked or removed
	limits extractionLimits

	mu       sync.Mutex
	failures map[attempt]failure
}

// attempt is what the instances that share a failure have in common.
type attempt struct {
	artifact api.Artifact
	job      string
	version  uint64
}

type failure struct {
	err   error
	until time.Time
}

// Request asks for one of a job's artifacts.
type Request struct {
	api.Artifact
	Job      string
	Version  uint64
	Images   driver.ImageSource
	Progress driver.Progress
	// Network opens the network to download from a URL with, and returns a function that closes it.
	Network func() (_ Dial, release func(), err error)
}

// scratchDir holds incomplete entries. No namespace can have this name.
const scratchDir = ".tmp"

// Open returns the cache, and removes what a crash has left in it.
func Open(cfg Config) *Cache {
	_ = dirtree.Remove(filepath.Join(cfg.Dir, scratchDir)) // Leftovers only waste space.
	return &Cache{cfg: cfg, limits: newExtractionLimits(sysmem.Limit()), failures: map[attempt]failure{}}
}

// Path returns where Link puts a job's artifact.
func (c *Cache) Path(job string, a api.Artifact) string {
	return filepath.Join(c.cfg.Dir, a.CacheKey(api.RootNamespaceOf(job)))
}

// Link fetches the artifact unless the node has it, and links to it from dir under the artifact's name. The entry stays
// as long as the link does. If trying again won't help, the error is a *driver.StartError.
func (c *Cache) Link(ctx context.Context, r Request, dir string) error {
	err := c.link(ctx, r, dir)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("artifact %q: %w", r.Name, err)
	if isRefusal(err) {
		return &driver.StartError{Failure: model.FailureImage, Permanent: true, Err: err}
	}
	return err
}

func (c *Cache) link(ctx context.Context, r Request, dir string) error {
	if err := r.Check(); err != nil {
		return refusal{err}
	}
	key := r.CacheKey(api.RootNamespaceOf(r.Job))
	slow := time.AfterFunc(time.Second, func() { r.Progress("waiting for artifact " + r.Name) })
	err := c.locks.Wait(ctx, key, share.Each(1))
	slow.Stop()
	if err != nil {
		return err
	}
	defer c.locks.Release(key, 1)
	entry := c.Path(r.Job, r.Artifact)
	_, err = os.Lstat(entry)
	if errors.Is(err, fs.ErrNotExist) {
		err = c.fetchUnlessFailed(ctx, r)
	}
	if err != nil {
		return err
	}
	link := filepath.Join(dir, r.Name)
	if target, _ := os.Readlink(link); target == entry {
		return nil
	}
	_ = os.Remove(link) // It only exists if the data directory was moved.
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.Symlink(entry, link)
}

// fetchUnlessFailed fetches the artifact, or returns the error of a recent attempt. Otherwise, each instance of a job
// would download the same wrong file.
func (c *Cache) fetchUnlessFailed(ctx context.Context, r Request) error {
	began := time.Now()
	key := attempt{r.Artifact, r.Job, r.Version}
	c.mu.Lock()
	maps.DeleteFunc(c.failures, func(_ attempt, f failure) bool { return f.until.Before(began) })
	err := c.failures[key].err
	c.mu.Unlock()
	if err != nil {
		return err
	}
	err = c.fetchWithRetries(ctx, r)
	if err == nil || ctx.Err() != nil {
		return err
	}
	pause := 5 * time.Second
	if isRefusal(err) { // The node retries forever, but spends at most a tenth of its time on that.
		pause = max(time.Minute, 10*time.Since(began))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failures[key] = failure{err, time.Now().Add(pause)}
	return err
}

// fetchWithRetries keeps a broken connection from using up the instance's restart attempts.
func (c *Cache) fetchWithRetries(ctx context.Context, r Request) error {
	const tries = 3
	for try := 1; ; try++ {
		err := c.fetch(ctx, r)
		if errors.Is(err, errNoSpace) && c.evict(ctx, api.RootNamespaceOf(r.Job)) > 0 {
			continue
		}
		if err == nil || isRefusal(err) {
			return err
		}
		if try >= tries || !signal.Pause(ctx, time.Duration(try-1)*time.Second) {
			return err
		}
	}
}

// evict removes the entries that a namespace only keeps for rollbacks, and returns their number.
func (c *Cache) evict(ctx context.Context, namespace api.Root) (removed int) {
	unused, _ := c.UnusedImages(ctx) // The caller reports the full disk.
	for _, i := range unused {
		if !strings.HasPrefix(i.ID, string(namespace)+"/") {
			continue
		}
		if err := c.RemoveImage(ctx, i.ID); err == nil {
			removed++
		}
	}
	return removed
}

// scratch creates a directory that the caller must remove.
func (c *Cache) scratch() (string, error) {
	parent := filepath.Join(c.cfg.Dir, scratchDir)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(parent, "")
}

// linked returns the keys of the entries that are in use.
func (c *Cache) linked() (map[string]bool, error) {
	links, err := c.cfg.Links()
	keys := map[string]bool{}
	for _, link := range links {
		if target, err := os.Readlink(link); err == nil {
			keys[filepath.Base(filepath.Dir(target))+"/"+filepath.Base(target)] = true
		}
	}
	return keys, err
}

// UnusedImages returns the entries that have no link. The ID and the name of each are its key.
func (c *Cache) UnusedImages(context.Context) (unused []driver.Image, err error) {
	keys, err := fs.Glob(os.DirFS(c.cfg.Dir), "[^.]*/*")
	if len(keys) == 0 {
		return nil, err
	}
	linked, err := c.linked()
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if !linked[key] {
			unused = append(unused, driver.Image{ID: key, Names: []string{key}})
		}
	}
	return unused, nil
}

var errInUse = errors.New("the artifact is in use")

// RemoveImage removes an entry. It fails if the entry is in use.
func (c *Cache) RemoveImage(_ context.Context, key string) error {
	if !c.locks.Take(key, 1, share.Each(1)) {
		return errInUse
	}
	defer c.locks.Release(key, 1)
	if linked, err := c.linked(); err != nil || linked[key] {
		return cmp.Or(err, errInUse)
	}
	// Rename the entry before deleting it, so that a crash can't leave half a directory under its key.
	entry := filepath.Join(c.cfg.Dir, key)
	trash := filepath.Join(c.cfg.Dir, scratchDir, rand.Text())
	if err := os.MkdirAll(filepath.Dir(trash), 0o700); err != nil {
		return err
	}
	if err := os.Rename(entry, trash); err != nil {
		return err
	}
	if err := syncPath(filepath.Dir(entry)); err != nil {
		return err
	}
	return dirtree.Remove(trash)
}

// ImageDiskUsage returns the used fraction of the cache's file system.
func (c *Cache) ImageDiskUsage(context.Context) (float64, error) {
	size, free, err := c.cfg.Disk()
	return 1 - float64(free)/float64(max(size, 1)), err
}

// refusal is an error that trying again at once won't fix.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

func refuse(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

func isRefusal(err error) bool { return errors.As(err, new(refusal)) }
