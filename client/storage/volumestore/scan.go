package volumestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"cube/internal/lib/dirtree"
	"cube/internal/lib/restic"
)

const (
	scanWorkers = 8   // more than most machines have cores, because they also wait for the disk and for each other
	scanBatch   = 512 // how many names of one directory a worker takes at once
)

// fileSet identifies files by a hash of their path, inode, size and times. It is sorted, and takes 8 bytes a file.
type fileSet []uint64

// pathID is the hash of a path in a volume. The volume itself has zero.
type pathID uint64

// hashSeed is new in each process, so that a task can't aim for a collision.
var hashSeed = maphash.MakeSeed()

func (p pathID) join(name string) pathID {
	return pathID(maphash.Comparable(hashSeed, struct {
		parent pathID
		name   string
	}{p, name}))
}

func pathIDOf(path string) (p pathID) {
	for name := range strings.SplitSeq(filepath.Clean(path), "/") {
		p = p.join(name)
	}
	return p
}

func (p pathID) inState(stat *unix.Stat_t) uint64 {
	return maphash.Comparable(hashSeed, struct {
		path              pathID
		inode             uint64
		size              int64
		changed, modified unix.Timespec
	}{p, stat.Ino, stat.Size, stat.Ctim, stat.Mtim})
}

// scan is one parallel walk of a volume, which finds what a snapshot doesn't have. It never follows symbolic links.
type scan struct {
	against baseline
	flushed time.Time // see isSettled
	still   time.Time // since when the writers are paused, if they are
	copies  *copies   // if set, the scan describes the changes and copies their content

	ctx     context.Context
	abort   context.CancelCauseFunc
	workers errgroup.Group
	device  uint64

	mu    sync.Mutex // guards the fields below, and the entries of the directories
	found findings
}

// findings is the result of a scan.
type findings struct {
	restic.Changes
	settled     fileSet // the files whose times will show their next change
	changed     int64   // how many files and directories
	changedSize int64
}

// run walks dir. It fails if a file has changed since the writers were paused. That takes a writer that the node
// doesn't control, such as a program on the host or on another machine.
func (s *scan) run(ctx context.Context, dir string) (findings, error) {
	s.ctx, s.abort = context.WithCancelCause(ctx)
	defer s.abort(nil)
	s.workers.SetLimit(scanWorkers)
	var root unix.Stat_t
	if err := unix.Stat(dir, &root); err != nil {
		return findings{}, err
	}
	s.device = uint64(root.Dev)
	entry, err := s.directory(place{dir: unix.AT_FDCWD, name: dir})
	_ = s.workers.Wait() // They have finished their work, and report through abort.
	if err := cmp.Or(context.Cause(s.ctx), err); err != nil {
		return findings{}, err
	}
	s.found.Root = entry
	slices.Sort(s.found.settled)
	return s.found, nil
}

// place is where a scan finds a file.
type place struct {
	dir   int // the open parent
	name  string
	id    pathID
	depth int
	lost  bool // the snapshot may lack it, although it hasn't changed; see baseline.vanished
}

// path leads to the file even if a task renames its parents.
func (p place) path() string { return fmt.Sprintf("/proc/self/fd/%d/%s", p.dir, p.name) }

// errLeftOut means that a file doesn't belong in a backup, or is no longer there.
var errLeftOut = errors.New("the file is left out")

// readError explains why a file can't be read.
func (p place) readError(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) {
		return errLeftOut
	}
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = withPath.Err
	}
	return fmt.Errorf("failed to read %.200q: %w", p.name, err)
}

// directory returns nil if neither the directory nor anything below it has changed.
func (s *scan) directory(at place) (*restic.Entry, error) {
	if at.depth > dirtree.MaxDepth {
		return nil, dirtree.ErrTooDeep
	}
	fd, err := unix.Openat(at.dir, at.name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, at.readError(err)
	}
	dir := os.NewFile(uintptr(fd), at.name)
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return nil, at.readError(err)
	}
	var stat unix.Stat_t // It is read after the names, so that it shows any change that they might have missed.
	if err := unix.Fstat(fd, &stat); err != nil {
		return nil, at.readError(err)
	}
	changed, err := s.note(at, &stat)
	if err != nil {
		return nil, err
	}
	if at.depth == 0 {
		names = slices.DeleteFunc(names, func(name string) bool { return !isData(name) })
	}
	below := s.entries(at, fd, names)
	if !changed && len(below.changed) == 0 {
		return nil, nil
	}
	if s.copies == nil {
		return &restic.Entry{}, nil
	}
	e, err := describe(place{dir: fd, name: "."})
	if err != nil {
		return nil, at.readError(err)
	}
	e.Entries = make(map[string]*restic.Entry, len(names))
	for _, name := range names {
		if !below.leftOut[name] {
			e.Entries[name] = below.changed[name]
		}
	}
	return e, nil
}

// differences is how the entries of a directory differ from those in the snapshot.
type differences struct {
	changed map[string]*restic.Entry
	leftOut map[string]bool
}

func (s *scan) entries(parent place, fd int, names []string) differences {
	d := differences{map[string]*restic.Entry{}, map[string]bool{}}
	record := func(name string, e *restic.Entry, err error) {
		if e == nil && err == nil {
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case err == errLeftOut:
			d.leftOut[name] = true
		case err != nil:
			s.abort(err)
		default:
			d.changed[name] = e
		}
	}
	var pending sync.WaitGroup
	defer pending.Wait()
	for batch := range slices.Chunk(names, scanBatch) {
		s.share(&pending, func() {
			for _, name := range batch {
				at := place{dir: fd, name: name, id: parent.id.join(name), depth: parent.depth + 1}
				at.lost = parent.lost || s.against.vanished[at.id]
				var stat unix.Stat_t
				err := unix.Fstatat(fd, name, &stat, unix.AT_SYMLINK_NOFOLLOW)
				switch {
				case s.ctx.Err() != nil:
					return
				case err != nil:
					record(name, nil, at.readError(err))
				case stat.Mode&unix.S_IFMT == unix.S_IFDIR:
					s.share(&pending, func() {
						e, err := s.directory(at)
						record(name, e, err)
					})
				default:
					e, err := s.file(at, &stat)
					record(name, e, err)
				}
			}
		})
	}
	return d
}

// share gives work to an idle worker, or else does it.
func (s *scan) share(pending *sync.WaitGroup, work func()) {
	pending.Add(1)
	counted := func() error {
		defer pending.Done()
		work()
		return nil
	}
	if !s.workers.TryGo(counted) {
		_ = counted()
	}
}

// file returns nil if the file hasn't changed.
func (s *scan) file(at place, stat *unix.Stat_t) (*restic.Entry, error) {
	if stat.Mode&unix.S_IFMT == unix.S_IFSOCK { // restic stores none.
		return nil, errLeftOut
	}
	changed, err := s.note(at, stat)
	if err != nil || !changed {
		return nil, err
	}
	if s.copies == nil {
		return &restic.Entry{}, nil
	}
	e, err := s.copies.add(at)
	if err != nil {
		return nil, err
	}
	if err := unix.Fstatat(at.dir, at.name, stat, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return nil, at.readError(err)
	}
	return e, s.checkStill(at, stat)
}

// note counts a file or directory, and reports whether it has changed.
func (s *scan) note(at place, stat *unix.Stat_t) (changed bool, _ error) {
	if err := s.checkStill(at, stat); err != nil {
		return false, err
	}
	state := at.id.inState(stat)
	_, known := slices.BinarySearch(s.against.files, state)
	changed = !known || at.lost
	settled := isSettled(stat, s.device, s.flushed)
	var size int64
	s.mu.Lock()
	defer s.mu.Unlock()
	if stat.Mode&unix.S_IFMT == unix.S_IFREG {
		size = stat.Size
		s.found.Files++
		s.found.Size += size
	}
	if settled {
		s.found.settled = append(s.found.settled, state)
	}
	if changed {
		s.found.changed++
		s.found.changedSize += size
	}
	return changed, nil
}

func (s *scan) checkStill(at place, stat *unix.Stat_t) error {
	changed := time.Unix(stat.Ctim.Unix())
	if !s.still.IsZero() && changed.After(s.still) && !changed.After(time.Now()) {
		return fmt.Errorf("%.200q changed while the task was paused: stop the other program that writes to the volume, or set command or pause = false", at.name)
	}
	return nil
}
