package restic

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Summary describes a snapshot.
type Summary struct {
	Snapshot    string // the full ID
	Files, Size int64
	Vanished    []string // the paths that the snapshot lacks, because they went away during the pass
}

// Source is what a Backup reads.
type Source struct {
	Dir    string // empty for a stream
	Copies string // a directory that only the agent writes to; only Backup.Amend needs it
}

// Pass is one run of restic over a directory.
type Pass struct {
	// Parent is the snapshot to take files from if their size, times and inode are the same. Without one, or if it is
	// gone, all files are read.
	Parent  string
	Exclude []string // patterns as for filepath.Match, relative to the directory
	// Changing allows files to vanish during the pass.
	Changing bool
	// Before is called once restic has started, derived its key and taken its lock, and before it looks at any file.
	// After is called when it has stored all files. An error from either fails the pass. Both are optional.
	Before, After func() error
	Progress      func(copied, total int64)
}

// Backup is a backup in progress. It holds restic's snapshots back, so that the repository never has an incomplete or
// inconsistent one. A user of plain restic could mistake such a snapshot for the latest backup.
type Backup struct {
	session *session
	next    http.Handler
	dir     string
	summary Summary

	mu            sync.Mutex // guards the fields below
	before, after func() error
	id            string // of the snapshot that is held back
	snapshot      []byte
	publishing    bool
}

// BackUp calls passes, which must call Backup.Run or Backup.Amend at least once, on the same goroutine. If passes
// succeeds, BackUp adds the last snapshot to the repository. Its paths are relative to the source's Dir.
func (r Repository) BackUp(ctx context.Context, from Source,
	passes func(context.Context, *Backup) error) (Summary, error) {
	b := &Backup{next: r.Handler, dir: from.Dir}
	r.Handler = http.HandlerFunc(b.serve)
	var source *directory
	if from.Dir != "" {
		source = &directory{path: from.Dir, copies: from.Copies}
	}
	err := r.open(ctx, source, func(ctx context.Context, s *session) error {
		b.session = s
		if err := passes(ctx, b); err != nil {
			return err
		}
		b.mu.Lock()
		b.publishing = true
		b.mu.Unlock()
		_, err := s.relay.request(ctx, http.MethodPost, "snapshots/"+b.id, b.snapshot)
		return err
	})
	return b.summary, err
}

// BackUpStream stores what write writes as DumpFile. If write fails, it returns that error and adds no snapshot.
func (r Repository) BackUpStream(ctx context.Context, write func(context.Context, io.Writer) error,
	progress func(copied, total int64)) (Summary, error) {
	return r.BackUp(ctx, Source{}, func(ctx context.Context, b *Backup) error {
		in, out, err := os.Pipe()
		if err != nil {
			return err
		}
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		var writing sync.WaitGroup
		writing.Go(func() {
			defer out.Close()
			if err := write(ctx, out); err != nil {
				cancel(err)
			}
		})
		args := []string{"--stdin", "--stdin-filename=" + DumpFile, "--force"}
		err = b.run(ctx, Pass{Progress: progress}, command{args: args, stdin: in})
		if err != nil {
			cancel(err)
		}
		in.Close()
		writing.Wait()
		return context.Cause(ctx)
	})
}

// Run makes a snapshot, which can be the parent of the next one. It fails if a file can't be read.
func (b *Backup) Run(ctx context.Context, p Pass) error {
	args := []string{"--force", "."}
	if p.Parent != "" {
		if _, err := b.session.relay.request(ctx, http.MethodHead, "snapshots/"+p.Parent, nil); err == nil {
			args[0] = "--parent=" + p.Parent
		}
	}
	for _, pattern := range p.Exclude {
		args = append(args, "--exclude="+filepath.Join(Literal(b.session.dir), pattern))
	}
	return b.run(ctx, p, command{args: args})
}

// Literal returns the pattern that only matches the given path.
func Literal(path string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(path)
}

// message is a line of restic's JSON output.
type message struct {
	Type         string `json:"message_type"`
	Copied       int64  `json:"bytes_done"`
	Total        int64  `json:"total_bytes"`
	Files        int64  `json:"total_files_processed"`
	Size         int64  `json:"total_bytes_processed"`
	Snapshot     string `json:"snapshot_id"`
	During, Item string
	Error        struct{ Message string } // empty in restic 0.14
}

func (b *Backup) run(ctx context.Context, p Pass, c command) error {
	b.mu.Lock()
	b.before, b.after = p.Before, p.After
	b.mu.Unlock()
	var summary message
	var unreadable error
	var vanished []string
	start := time.Now()
	c.line = func(line string) {
		var m message
		if json.Unmarshal([]byte(line), &m) != nil {
			return
		}
		switch {
		case m.Type == "status":
			p.Progress(m.Copied, m.Total)
		case m.Type == "summary":
			summary = m
		case m.Type == "error" && m.During != "scan":
			if err := b.readError(m, start); p.Changing && errors.Is(err, fs.ErrNotExist) {
				vanished = append(vanished, b.nameOf(m))
			} else {
				unreadable = cmp.Or(unreadable, err)
			}
		}
	}
	c.args = append([]string{"backup", "--json", "--host=cube"}, c.args...)
	err := b.session.run(ctx, c)
	explained := err == errIncomplete && (len(vanished) > 0 || unreadable != nil)
	if err == nil || explained {
		err = unreadable
	}
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	namesHeldSnapshot := summary.Snapshot != "" && strings.HasPrefix(b.id, summary.Snapshot)
	if !namesHeldSnapshot || b.before != nil {
		return errors.New("restic didn't report its snapshot as expected: install another version")
	}
	b.summary = Summary{b.id, summary.Files, summary.Size, vanished}
	return nil
}

// CPUTime returns what the program has used so far.
func (b *Backup) CPUTime() time.Duration { return b.session.cpuTime }

// Latest describes the last snapshot that Run or Amend has made.
func (b *Backup) Latest() Summary { return b.summary }

// nameOf returns the path that a message is about, relative to the directory.
func (b *Backup) nameOf(m message) string { return strings.TrimPrefix(m.Item, b.session.dir+"/") }

// readError says why restic couldn't read a file. It wraps fs.ErrNotExist if the file was deleted or replaced.
func (b *Backup) readError(m message, start time.Time) error {
	name := b.nameOf(m)
	path := filepath.Join(b.dir, name)
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BTIME|unix.STATX_CTIME, &stat)
	if err == nil {
		err = unix.Access(path, unix.R_OK)
	}
	created := cmp.Or(stat.Btime, stat.Ctime) // not every file system knows
	text := m.Error.Message
	switch {
	case strings.HasSuffix(text, syscall.ENOENT.Error()), err == syscall.ENOTDIR:
		err = syscall.ENOENT
	case text != "" && !strings.Contains(text, "changed type"):
		// Keep what follows the last ": ". The added space shifts the index, so that text without one stays whole.
		err = errors.New(text[strings.LastIndex(" "+text, ": ")+1:])
	case err == nil && time.Unix(created.Sec, int64(created.Nsec)).After(start): // The file was replaced.
		err = syscall.ENOENT
	case err == nil:
		err = syscall.EIO
	}
	return fmt.Errorf("failed to read %.200q: %w", name, err)
}

func (b *Backup) serve(w http.ResponseWriter, r *http.Request) {
	served, err := b.intercept(w, r)
	if err != nil {
		b.session.relay.abort(err)
		http.Error(w, err.Error(), http.StatusForbidden)
	} else if !served {
		b.next.ServeHTTP(w, r)
	}
}

// intercept calls the hooks of the pass, and serves the snapshot that is held back.
func (b *Backup) intercept(w http.ResponseWriter, r *http.Request) (served bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	id, isSnapshot := strings.CutPrefix(r.URL.Path, "/snapshots/")
	switch {
	case r.URL.Path == "/index/": // restic needs the index before it can store anything
		return false, callOnce(&b.before)
	case !isSnapshot || b.publishing:
		return false, nil
	case r.Method == http.MethodPost:
		b.id = id
		b.snapshot, err = io.ReadAll(r.Body)
		if err == nil && b.before == nil {
			err = callOnce(&b.after)
		}
		return true, err
	case b.id == "":
		return false, nil
	case id == "":
		w.Header().Set("Content-Type", listFormat)
		return true, json.NewEncoder(w).Encode([]listed{{b.id, int64(len(b.snapshot))}})
	case id != b.id:
		return false, nil
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b.snapshot))
	return true, nil
}

func callOnce(hook *func() error) error {
	if *hook == nil {
		return nil
	}
	err := (*hook)()
	*hook = nil
	if err != nil {
		*hook = func() error { return err } // restic may retry before it is killed
	}
	return err
}
