// Package logstore keeps the output of a node's containers, and searches it. Each job has a directory, with one or more
// files for each run of a container. "zstd -dc" prints a file.
package logstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/internal/lib/atomicfile"
)

// Limits bound a Store. Zero fields select the defaults.
type Limits struct {
	Age   time.Duration // since a file's last line; a week by default
	Bytes int64         // after compression; 1 GiB by default
}

const (
	// minCharge is the least that a file counts toward the limit. This also bounds the inodes and the index.
	minCharge = 32 << 10
	lossFile  = "lost.json"
)

// Store is safe for concurrent use. It first touches the disk when it is used.
type Store struct {
	dir    string
	limits atomic.Pointer[Limits]

	mu   sync.Mutex // guards jobs and the changes to their directories; see lock
	jobs map[string]*jobLogs
}

type jobLogs struct {
	files []*file // sorted by Last
	bytes int64   // see file.charge
	lost  loss
}

// loss says up to when a job's lines are incomplete.
type loss struct {
	Created uint64 // see Source
	Until   time.Time
	Cause   cause
}

type cause string

const (
	causeAge  cause = "age"
	causeSize cause = "size"
	causeDisk cause = "disk"
	causeCopy cause = "copy"
)

// New returns the store in dir.
func New(dir string, limits Limits) *Store {
	s := &Store{dir: dir}
	s.SetLimits(limits)
	return s
}

// SetLimits takes effect with the next copy or Trim.
func (s *Store) SetLimits(l Limits) {
	s.limits.Store(&Limits{Age: cmp.Or(l.Age, 7*24*time.Hour), Bytes: cmp.Or(l.Bytes, 1<<30)})
}

// lock locks s.mu. The first call also loads the index, and deletes what a crash has left unfinished.
func (s *Store) lock() {
	s.mu.Lock()
	if s.jobs != nil {
		return
	}
	s.jobs = map[string]*jobLogs{}
	entries, _ := os.ReadDir(s.dir) // The directory is missing until the first copy.
	for _, e := range entries {
		if name, err := url.PathUnescape(e.Name()); err == nil && e.IsDir() {
			s.load(name)
		} else {
			_ = os.Remove(filepath.Join(s.dir, e.Name())) // The next start tries again.
		}
	}
}

func (s *Store) load(name string) {
	j, dir := s.job(name), s.dirOf(name)
	if text, err := os.ReadFile(filepath.Join(dir, lossFile)); err == nil {
		_ = json.Unmarshal(text, &j.lost) // It was written atomically.
	}
	entries, _ := os.ReadDir(dir)
	var damaged []string
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if filepath.Ext(path) != fileSuffix {
			continue
		}
		if f, err := readHeader(path); err == nil && f.name() == e.Name() {
			j.files = append(j.files, f)
			j.bytes += f.charge()
		} else {
			damaged = append(damaged, path)
		}
	}
	slices.SortFunc(j.files, byLast)
	for _, path := range damaged {
		if info, err := os.Stat(path); err == nil && len(j.files) > 0 {
			j.recordLoss(loss{j.files[len(j.files)-1].Created, info.ModTime(), causeCopy})
			_ = s.saveLoss(name) // It is still reported from memory.
		}
		_ = os.Remove(path)
	}
}

func byLast(a, b *file) int { return cmp.Or(a.Last.Compare(b.Last), byNumber(a, b)) }

func byNumber(a, b *file) int { return cmp.Compare(a.Number, b.Number) }

func (s *Store) job(name string) *jobLogs {
	if s.jobs[name] == nil {
		s.jobs[name] = &jobLogs{}
	}
	return s.jobs[name]
}

func (s *Store) dirOf(job string) string { return filepath.Join(s.dir, url.PathEscape(job)) }

func (s *Store) pathOf(f *file) string { return filepath.Join(s.dirOf(f.Job), f.name()) }

// Append copies the lines of a running container that the store lacks. Each file appears whole or not at all, so the
// next call makes up for one that fails. Calls of Append and Finish for the same container must not overlap.
func (s *Store) Append(ctx context.Context, c Container) error { return s.copy(ctx, c, false) }

// Finish is like Append for a container that has exited. If it fails for another reason than ctx, searches report the
// loss.
func (s *Store) Finish(ctx context.Context, c Container) error {
	err := s.copy(ctx, c, true)
	if err == nil || errors.Is(ctx.Err(), context.Canceled) {
		return err
	}
	s.lock()
	defer s.mu.Unlock()
	s.job(c.Job).recordLoss(loss{c.Created, time.Now(), causeCopy})
	return errors.Join(err, s.saveLoss(c.Job))
}

func (s *Store) copy(ctx context.Context, c Container, exited bool) error {
	last := lastOf(s.filesAfter(&c.Source, nil))
	if last.endsRun() {
		return nil
	}
	log, err := c.open(ctx, s.positionAfter(last), exited)
	if err != nil {
		return err
	}
	defer log.Close()
	needsEnd := exited && last != nil // Otherwise, a search would look for more lines.
	if log.start.IsZero() && !needsEnd {
		return nil
	}
	for {
		last, err = s.write(c.Source, log, last)
		if err != nil {
			return err
		}
		if err := s.insert(last); err != nil || log.err == io.EOF {
			return err
		}
	}
}

func (s *Store) insert(f *file) error {
	s.lock()
	defer s.mu.Unlock()
	j := s.job(f.Job)
	at, _ := slices.BinarySearchFunc(j.files, f, byLast)
	j.files = slices.Insert(j.files, at, f)
	j.bytes += f.charge()
	return s.shrink(s.limits.Load().Bytes, causeSize)
}

// CopiedUntil returns the time of a run's last stored line, or zero.
func (s *Store) CopiedUntil(from Source) time.Time {
	return cmp.Or(lastOf(s.filesAfter(&from, nil)), &file{}).Last
}

// filesAfter returns the files of a run that follow previous, in order. If previous is nil, it returns all.
func (s *Store) filesAfter(from *Source, previous *file) (files []*file) {
	s.lock()
	defer s.mu.Unlock()
	for _, f := range cmp.Or(s.jobs[from.Job], &jobLogs{}).files {
		if f.runID() != from.runID() {
			continue
		}
		if previous == nil || f.Number > previous.Number {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, byNumber)
	return files
}

func lastOf(files []*file) *file {
	if len(files) == 0 {
		return nil
	}
	return files[len(files)-1]
}

// Trim deletes what exceeds the limits.
func (s *Store) Trim(now time.Time) (err error) {
	s.lock()
	defer s.mu.Unlock()
	limits := s.limits.Load()
	for name, j := range s.jobs {
		before := len(j.files)
		for len(j.files) > 0 && now.Sub(j.files[0].Last) > limits.Age {
			err = cmp.Or(s.dropOldest(j, causeAge), err)
		}
		if len(j.files) < before {
			err = cmp.Or(s.saveLoss(name), err)
		}
	}
	return cmp.Or(s.shrink(limits.Bytes, causeSize), err)
}

// Free deletes about this many bytes, because the disk is almost full.
func (s *Store) Free(bytes int64) error {
	s.lock()
	defer s.mu.Unlock()
	_, total := s.largest()
	return s.shrink(max(0, total-bytes), causeDisk)
}

func (s *Store) shrink(limit int64, why cause) (err error) {
	changed := map[string]bool{}
	for {
		name, total := s.largest()
		if total <= limit {
			break
		}
		err = cmp.Or(s.dropOldest(s.jobs[name], why), err)
		changed[name] = true
	}
	for name := range changed {
		err = cmp.Or(s.saveLoss(name), err)
	}
	return err
}

// largest returns the largest job of the largest namespace, and the size of all jobs.
func (s *Store) largest() (job string, total int64) {
	namespaces := map[api.Root]int64{}
	for name, j := range s.jobs {
		namespaces[api.RootNamespaceOf(name)] += j.bytes
		total += j.bytes
	}
	for name, j := range s.jobs {
		if job == "" {
			job = name
			continue
		}
		byNamespace := cmp.Compare(namespaces[api.RootNamespaceOf(name)], namespaces[api.RootNamespaceOf(job)])
		byJob := cmp.Compare(j.bytes, s.jobs[job].bytes)
		if cmp.Or(byNamespace, byJob) > 0 {
			job = name
		}
	}
	return job, total
}

func (s *Store) dropOldest(j *jobLogs, why cause) error {
	f := j.files[0]
	j.files = j.files[1:]
	j.bytes -= f.charge()
	j.recordLoss(loss{f.Created, f.Last, why})
	return os.RemoveAll(s.pathOf(f))
}

func (j *jobLogs) recordLoss(l loss) {
	created := max(l.Created, j.lost.Created)
	if l.Until.After(j.lost.Until) {
		j.lost = l
	}
	j.lost.Created = created
}

func (s *Store) saveLoss(job string) error {
	text, err := json.Marshal(s.jobs[job].lost)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(s.dirOf(job), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(s.dirOf(job), lossFile), text)
}

// Jobs returns the names of the jobs that have a directory.
func (s *Store) Jobs() []string {
	s.lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.jobs))
}

// Purge deletes all traces of the jobs that were created under a name before an index.
func (s *Store) Purge(name string, before uint64) (err error) {
	s.lock()
	defer s.mu.Unlock()
	j := s.job(name)
	j.files = slices.DeleteFunc(j.files, func(f *file) bool {
		if f.Created >= before || err != nil {
			return false
		}
		err = os.RemoveAll(s.pathOf(f))
		if err == nil {
			j.bytes -= f.charge()
		}
		return err == nil
	})
	if len(j.files) == 0 && j.lost.Created < before {
		delete(s.jobs, name)
		err = os.RemoveAll(filepath.Join(s.dirOf(name), lossFile))
		_ = os.Remove(s.dirOf(name)) // This fails if a copy has just put a file there.
	}
	return err
}
