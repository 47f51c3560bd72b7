package volumestore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/signal"
)

const (
	spoolPrefix = ".spool-"
	// spoolMemory is how many bytes of packs stay in memory, so that a full disk can still be backed up.
	spoolMemory     = 64 << 20
	spoolPoll       = time.Second
	parallelUploads = 4
)

// spool stands between restic and the repository, and keeps restic's files on the node until upload is called. It
// always keeps indexes: the next pass needs them, but the leader only lists the indexes that it has verified.
type spool struct {
	next   http.Handler
	path   string
	abort  func(error) // ends the backup
	statfs func(string, *unix.Statfs_t) error

	holdsPacks atomic.Bool
	offline    atomic.Bool  // a request that needs the store fails instead of waiting for it
	stored     []listedFile // the repository's indexes, as of the start

	mu    sync.Mutex // guards the fields below
	files map[string]*io.SectionReader
	// seen has the stored indexes that were read, by path. Their names are checksums, so the next backup can use them.
	seen     map[string][]byte
	inMemory int64
	disk     *os.File // has no name, so that not even a crash leaves its data behind
	onDisk   int64
}

// listedFile is an entry of a listing in restic's REST protocol.
type listedFile struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
}

func newSpool(next http.Handler, path string, abort func(error)) *spool {
	return &spool{next: next, path: path, abort: abort, statfs: unix.Statfs, files: map[string]*io.SectionReader{},
		seen: map[string][]byte{}}
}

// serveWhile makes the spool available while work runs. It aborts the backup if others come to need the disk.
func (s *spool) serveWhile(ctx context.Context, work func() error) error {
	listing, err := s.request(ctx, http.MethodGet, "/index/", http.NoBody, 0)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(listing, &s.stored); err != nil {
		return err
	}
	maps.DeleteFunc(s.seen, func(name string, _ []byte) bool {
		return !slices.ContainsFunc(s.stored, func(f listedFile) bool { return name == "/index/"+f.Name })
	})
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		for signal.Pause(ctx, spoolPoll) {
			s.mu.Lock()
			if err := s.checkSpace(0); err != nil && s.disk != nil {
				s.abort(err)
			}
			s.mu.Unlock()
		}
	})
	err = work()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.disk != nil {
		s.disk.Close()
	}
	return err
}

func (s *spool) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Path
	kind, _, _ := strings.Cut(strings.TrimPrefix(name, "/"), "/")
	s.mu.Lock()
	held := s.files[name]
	s.mu.Unlock()
	var err error
	switch {
	case r.Method == http.MethodPost && s.holdsBack(kind):
		err = s.add(name, r.Body)
	case name == "/index/":
		w.Header().Set("Content-Type", "application/vnd.x.restic.rest.v2")
		err = json.NewEncoder(w).Encode(s.indexes())
	case held != nil:
		http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(held, 0, held.Size()))
	case r.Method == http.MethodGet && kind == "index":
		err = s.serveIndex(w, r)
	case s.offline.Load() && kind != "locks": // restic renews its lock in the background.
		err = errors.New("restic needed the store during the pause, so the task was resumed: try again")
	default:
		s.next.ServeHTTP(w, r)
	}
	if err != nil {
		s.abort(err)
		http.Error(w, err.Error(), http.StatusForbidden)
	}
}

// serveIndex only asks the store once for each index. Every backup adds some, and every run of restic reads them all.
func (s *spool) serveIndex(w http.ResponseWriter, r *http.Request) (err error) {
	s.mu.Lock()
	content := s.seen[r.URL.Path]
	s.mu.Unlock()
	if content == nil {
		content, err = s.request(r.Context(), http.MethodGet, r.URL.Path, http.NoBody, 0)
		if err != nil {
			return err
		}
	}
	if fmt.Sprintf("/index/%x", sha256.Sum256(content)) == r.URL.Path { // Otherwise, restic asks again.
		s.mu.Lock()
		s.seen[r.URL.Path] = content
		s.mu.Unlock()
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	return nil
}

// holdsBack reports whether new files of a kind go to the spool instead of the store.
func (s *spool) holdsBack(kind string) bool {
	if kind == "data" {
		return s.holdsPacks.Load()
	}
	return kind == "index"
}

func (s *spool) indexes() []listedFile {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.Clone(s.stored)
	for name, f := range s.files {
		if id, ok := strings.CutPrefix(name, "/index/"); ok {
			all = append(all, listedFile{id, f.Size()})
		}
	}
	return all
}

func (s *spool) add(name string, body io.Reader) error {
	content, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	size := int64(len(content))
	if s.inMemory+size <= spoolMemory {
		s.files[name] = io.NewSectionReader(bytes.NewReader(content), 0, size)
		s.inMemory += size
		return nil
	}
	if err := s.checkSpace(size); err != nil {
		return err
	}
	if s.disk == nil {
		s.disk, err = os.OpenFile(s.path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
		if err == nil {
			err = os.Remove(s.path)
		}
	}
	if err == nil {
		_, err = s.disk.WriteAt(content, s.onDisk)
	}
	if err != nil {
		return fmt.Errorf("failed to keep the latest changes on the node: %w", err)
	}
	s.files[name] = io.NewSectionReader(s.disk, s.onDisk, size)
	s.onDisk += size
	return nil
}

// checkSpace keeps a tenth of the disk free. Below that, the node begins to stop instances.
func (s *spool) checkSpace(more int64) error {
	var fs unix.Statfs_t
	dir := filepath.Dir(s.path)
	if err := s.statfs(dir, &fs); err != nil {
		return fmt.Errorf("failed to read the free space in %s: %w", dir, err)
	}
	free := int64(fs.Bavail) * int64(fs.Bsize)
	total := int64(fs.Blocks) * int64(fs.Bsize)
	if free-more < total/10 {
		return fmt.Errorf("the latest changes need at least %s in %s, which would leave less than 10%% of the disk free: free up space, or back up a dump with command", api.FormatBytes(s.onDisk+more), dir)
	}
	return nil
}

// upload sends all files to the repository. restic must have exited.
func (s *spool) upload(ctx context.Context) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(parallelUploads)
	s.mu.Lock()
	files := s.files
	s.mu.Unlock()
	for name, f := range files {
		all.Go(func() error {
			_, err := s.request(ctx, http.MethodPost, name, f, f.Size())
			return err
		})
	}
	return all.Wait()
}

func (s *spool) request(ctx context.Context, method, name string, body io.Reader, size int64) ([]byte, error) {
	// With a server in its context, a reverse proxy reports a broken response by panicking.
	r, err := http.NewRequestWithContext(context.WithValue(ctx, http.ServerContextKey, nil), method, name, body)
	if err != nil {
		return nil, err
	}
	r.ContentLength = size
	w := &recordedResponse{header: http.Header{}, status: http.StatusOK}
	s.next.ServeHTTP(w, r)
	if w.status != http.StatusOK {
		text := cmp.Or(strings.TrimSpace(w.String()), http.StatusText(w.status))
		return nil, cmp.Or(context.Cause(ctx), errors.New(text))
	}
	return w.Bytes(), nil
}

type recordedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (r *recordedResponse) Header() http.Header    { return r.header }
func (r *recordedResponse) WriteHeader(status int) { r.status = status }
