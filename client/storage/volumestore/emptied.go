package volumestore

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
)

// A database that finds an empty directory starts over and looks healthy. So a program must not start if the volume's
// directory was swapped, or if the volume was emptied and a backup could fill it. It may start on any other empty
// volume, because some volumes, such as spool directories, become empty in normal use.

// AdmitStart decides whether a program may start to write to the volume, and records that for the servers.
func (s *Store) AdmitStart(name string, backedUp bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, dir := s.record(name), s.volume(name).Path
	var refusal error
	switch {
	case r.MarkedReplaced:
		return fmt.Errorf("volume %[1]s is an old copy that was replaced: see 'cube volume status %[1]s'", name)
	case s.swapped(r, dir):
		refusal = errSwapped(name)
	case !r.Filled || !isEmpty(dir):
		return nil
	case backedUp || r.BackedUp:
		refusal = fmt.Errorf("volume %[1]s had data, and is now empty: see 'cube volume status %[1]s'", name)
	default:
		r.Filled = false // A crash loop must not repeat the notification.
		r.StartedEmpty = time.Now().UTC()
	}
	r.Emptied = refusal != nil
	s.saveObserved(name, r)
	return refusal
}

// AdmitSend refuses a move if the volume's directory isn't its data, and records that for the servers.
func (s *Store) AdmitSend(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.record(name)
	if r.ID == "" || !s.swapped(r, s.volume(name).Path) {
		return nil
	}
	r.Emptied = true
	s.saveObserved(name, r)
	return errSwapped(name)
}

func errSwapped(name string) error {
	return api.Errorf(api.CodeConflict, "volume %[1]s is not the directory that had its data: see 'cube volume status %[1]s'", name)
}

// noteFiles updates a volume's record by whether it has files now.
func (s *Store) noteFiles(name, dir string, hasFiles bool) {
	r := s.record(name)
	if r.ID == "" {
		return
	}
	old := r
	if !s.swapped(r, dir) {
		r.Emptied = r.Emptied && r.Filled && !hasFiles
		if hasFiles {
			r.Filled = r.Filled || holdsFile(dir)
			r.Directory = identify(dir)
			r.Store = identify(s.dir)
		}
	}
	changed := r.Filled != old.Filled || r.Emptied != old.Emptied || r.observed != old.observed
	if r.unsaved || changed {
		s.saveObserved(name, r)
	}
}

// swapped reports whether dir has taken the place of the directory with a volume's data, as a bare mount point does.
// Files that were copied together with the whole store, for example to a larger disk, are still that data.
func (s *Store) swapped(r record, dir string) bool {
	if !r.Directory.differs(identify(dir)) {
		return false
	}
	copied := r.Store.differs(identify(s.dir))
	if !copied {
		return true
	}
	return r.Filled && isEmpty(dir)
}

// directoryID distinguishes directories that have had the same path. Device and inode numbers can't do that: they are
// reused, and some change with each mount.
type directoryID struct {
	FileSystem int64 // its type; 0 if unknown
	Created    int64 // Unix nanoseconds; 0 if unknown
}

func identify(dir string) (id directoryID) {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err == nil {
		id.FileSystem = int64(disk.Type)
	}
	var stat unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_BTIME, &stat); err == nil {
		id.Created = time.Unix(stat.Btime.Sec, int64(stat.Btime.Nsec)).UnixNano()
	}
	return id
}

func (id directoryID) differs(o directoryID) bool {
	differ := func(a, b int64) bool { return a != 0 && b != 0 && a != b }
	return differ(id.FileSystem, o.FileSystem) || differ(id.Created, o.Created)
}
