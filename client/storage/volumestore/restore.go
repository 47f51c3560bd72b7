package volumestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/dirtree"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	// restoreDir holds the "new" and "old" files while those of a volume are replaced; see workDir.
	restoreDir   = ".cube-restore"
	lostAndFound = "lost+found"
)

// A replacement's record is in the store's directory. Its prefix is the phase, so that advancing needs no disk space.
// The volume is unavailable after the first phase, and each phase can be repeated after a crash.
const (
	phaseStaged   = ".staged-"   // the new files are on disk, and the volume's own are untouched
	phaseClearing = ".clearing-" // the volume's files are moving to "old"
	phaseFilling  = ".filling-"  // the new files are moving into the volume
	phaseCleaning = ".cleaning-" // the old files are going to the trash
)

// replacement is the record of a restore into a volume that exists.
type replacement struct {
	Move    string
	Work    string // see workDir
	Replace bool
	Root    rpc.VolumeRoot
	New     string // where the new files wait
	Source  string // the entry of the trash that they come from, if any
	Trash   string // the entry that gets the old files; empty if they are not kept
	Old     string // what becomes the data of that entry
}

// FillFunc writes a backup's files to an empty directory. It returns io.ErrUnexpectedEOF if it is worth retrying.
type FillFunc func(dir string, progress func(written int64)) error

// Restore is like Receive, with a backup or a copy in the trash as the source. If the volume exists, the files wait
// for model.VolumeInstall. Instances may use the volume until then, unless VolumeProgress reports NeedsStop.
func (s *Store) Restore(o rpc.RestoreOrder, fill FillFunc) error {
	var dir string
	var r replacement
	t, err := s.beginTransfer(o.Change, func() (err error) {
		dir = s.directory(o.Change.Name)
		r, err = s.planRestore(o, dir)
		return err
	})
	if err != nil {
		return err
	}
	t.total.Store(o.Size)
	err = s.prepareFiles(&r, dir, func(dir string) error {
		return fill(dir, func(written int64) { t.copied.Store(min(written, o.Size)) })
	})
	adopts := dir == "" && r.Source == ""
	if err == nil {
		if adopts {
			err = s.adopt(o.Change, r.New)
		} else {
			err = s.awaitInstall(o.Change, r)
		}
	}
	if err != nil || adopts {
		_ = dirtree.Remove(r.Work) // If this fails, the next attempt or VolumeDiscard reports the error.
		s.dropTrash(r.Trash)
	}
	diskFull := err != nil && strings.Contains(err.Error(), unix.ENOSPC.Error())
	if dir != "" && diskFull {
		err = fmt.Errorf("%w. The node needs room for both copies. Restore to another node, or %s", err,
			s.howToMakeRoom(o.Change.Name))
	}
	return s.endTransfer(t, err)
}

// howToMakeRoom only suggests deleting the current data if the trash has no older copy of it.
func (s *Store) howToMakeRoom(name string) string {
	for _, t := range s.Trash() {
		if t.Volume == name {
			return fmt.Sprintf("take the oldest copy out of the trash with 'cube volume delete %s %.8s'", name, t.ID)
		}
	}
	return "give up the current data first: stop the job and run 'cube volume delete -no-undo " + name + "'"
}

// planRestore checks the order, and decides where the new and the old files go. dir is empty if there is no volume.
func (s *Store) planRestore(o rpc.RestoreOrder, dir string) (replacement, error) {
	c, work := o.Change, s.workDir(o.Change.Name)
	r := replacement{Move: c.Request, Work: work, Replace: c.Overwrite, Root: o.Root, Source: o.Trashed,
		New: filepath.Join(work, "new"), Old: filepath.Join(work, "old")}
	if o.Trashed != "" {
		if err := s.checkTrashed(c.Name, o.Trashed); err != nil {
			return r, err
		}
	}
	if dir == "" {
		if err := s.checkMounted(c.Name, resolve(s.dir)); err != nil {
			return r, err
		}
		return r, s.checkCanReceive(c)
	}
	if err := s.prepareReplacement(o, dir); err != nil || c.NoUndo {
		return r, err
	}
	t, err := s.prepareTrash(c.Name, c.Request)
	r.Trash = t.ID
	return r, err
}

// prepareFiles gets the new files ready. If the restore works inside the volume, files can't be renamed to or from the
// trash, so it copies them. In that case, no instance uses the volume.
func (s *Store) prepareFiles(r *replacement, dir string, fill func(dir string) error) (err error) {
	inside := filepath.Dir(r.Work) == dir
	if inside && r.Trash != "" {
		r.Old = s.trashPath(r.Trash, "old")
		if err := dirtree.Remove(r.Work); err != nil {
			return err
		}
		if err := copyToTrash(dir, r.Old); err != nil {
			return err
		}
	}
	if r.Source == "" {
		if err := stage(r.Work, r.Root, fill); err != nil {
			return err
		}
		if inside || r.Trash == "" {
			return nil // The old files are already in the trash, or they won't be kept.
		}
		return checkRoom(dir, dir, false)
	}
	kept := resolve(s.trashPath(r.Source, trashData))
	r.Root, err = readRoot(kept)
	if err != nil {
		return err
	}
	if err := makeWorkDir(r.Work); err != nil {
		return err
	}
	if inside || !within(kept, resolve(s.dir)) { // A deleted volume may have been a link to another disk.
		return copyTree(kept, r.New)
	}
	r.New = kept
	return atomicfile.SyncDir(r.Work)
}

// awaitInstall records that the new files are ready. A deleted volume is created again, to receive them.
func (s *Store) awaitInstall(c model.VolumeChange, r replacement) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := checkMovable(r.New); err != nil {
		return err
	}
	err := writeRecord(s.path(phaseStaged+c.Name), r)
	if err == nil && s.directory(c.Name) == "" {
		_, err = s.create(c)
	}
	return err
}

// directory returns the real path of a volume that is configured or exists, and "" otherwise.
func (s *Store) directory(name string) string {
	if s.isConfigured(name) {
		return resolve(s.volume(name).Path)
	}
	if _, made := s.made[name]; made && s.exists(name) {
		return resolve(s.volume(name).Path)
	}
	return ""
}

// restoresInside reports whether a restore must work inside the volume, because files may not be renamed into it from
// the store's directory. No instance may run during such a restore, because it could tamper with the new files.
func (s *Store) restoresInside(name string) bool {
	dir := s.directory(name)
	if dir == "" || s.isConfigured(name) {
		return dir != ""
	}
	var inner, outer unix.Stat_t
	h, err := inspectHost(nil)
	if err != nil {
		return true
	}
	if err := unix.Stat(dir, &inner); err != nil {
		return true
	}
	if err := unix.Stat(s.dir, &outer); err != nil {
		return true
	}
	return inner.Dev != outer.Dev || h.mountOf(dir) != h.mountOf(resolve(s.dir))
}

// workDir returns where a restore keeps its files.
func (s *Store) workDir(name string) string {
	if s.restoresInside(name) {
		return filepath.Join(s.directory(name), restoreDir)
	}
	return s.path(restoreDir + "-" + name)
}

// prepareReplacement checks in advance for problems that would stop the replacement when it can no longer be undone.
// It also finishes an interrupted replacement, and drops the record of an abandoned one.
func (s *Store) prepareReplacement(o rpc.RestoreOrder, dir string) error {
	name := o.Change.Name
	if s.isConfigured(name) {
		usable, _ := s.guard.filter(s.static)
		writable := slices.ContainsFunc(usable, func(v api.NodeVolume) bool {
			return v.Name == name && !v.System && !v.ReadOnly
		})
		if !writable {
			return fmt.Errorf("volume %s in the node's configuration is read-only or unavailable: restore to another node", name)
		}
	}
	if err := s.finishReplacement(name); err != nil {
		return err
	}
	if err := s.checkMounted(name, dir); err != nil {
		return err
	}
	if err := checkNoMountsIn(dir); err != nil {
		return err
	}
	if err := checkMovable(dir); err != nil {
		return err
	}
	if !o.Change.Overwrite && !isEmpty(dir) {
		return fmt.Errorf("%s already contains data: run the command again", dir)
	}
	return os.RemoveAll(s.path(phaseStaged + name)) // of an abandoned restore
}

// makeWorkDir creates an empty directory that only the agent can enter, with "old" in it.
func makeWorkDir(work string) error {
	if err := dirtree.Remove(work); err != nil {
		return err
	}
	if err := os.Mkdir(work, 0o700); err != nil {
		return err
	}
	_ = unix.Removexattr(work, "system.posix_acl_default") // if there is one, all files would inherit it
	return os.Mkdir(filepath.Join(work, "old"), 0o700)
}

// stage fills work/new and writes it to disk.
func stage(work string, root rpc.VolumeRoot, fill func(dir string) error) error {
	fresh := filepath.Join(work, "new")
	if err := makeWorkDir(work); err != nil {
		return err
	}
	if err := os.Mkdir(fresh, 0o700); err != nil {
		return err
	}
	if err := fill(fresh); err != nil {
		return err
	}
	if isEmpty(fresh) {
		return errors.New("the backup has no files")
	}
	// Another node made the snapshot. A device file in it could open this node's disks to a task.
	err := dirtree.Walk(context.Background(), fresh, func(dir int, name string, stat *unix.Stat_t) error {
		kind := stat.Mode & unix.S_IFMT
		isDevice := kind == unix.S_IFBLK || kind == unix.S_IFCHR
		if isDevice && stat.Rdev != 0 {
			return unix.Unlinkat(dir, name, 0)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := writeRoot(fresh, root); err != nil {
		return err
	}
	return dirtree.Flush(work)
}

// ownEntries returns the entries of dir that are a volume's data.
func ownEntries(dir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !isData(e.Name()) }), err
}

func isData(name string) bool {
	return name != lostAndFound && name != restoreDir
}

// checkMovable returns an error if the agent may not move the entries of dir, or change its mode.
func checkMovable(dir string) error {
	entries, err := ownEntries(dir)
	if err != nil {
		return err
	}
	if err := checkWritable(dir, entries); err != nil {
		return fmt.Errorf("the agent can't replace the files in %s: %w", dir, err)
	}
	return nil
}

func checkWritable(dir string, entries []fs.DirEntry) error {
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return err
	}
	if err := unix.Access(dir, unix.W_OK); err != nil {
		return err
	}
	if err := unix.Chmod(dir, stat.Mode&0o7777); err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() {
			if err := unix.Access(filepath.Join(dir, e.Name()), unix.W_OK); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Store) readReplacement(phase, name string) (r replacement, err error) {
	err = readRecord(s.path(phase+name), &r)
	return r, err
}

func (s *Store) staged(c model.VolumeChange) bool {
	r, err := s.readReplacement(phaseStaged, c.Name)
	return err == nil && r.Move == c.Request
}

// checkStillEmpty returns an error if a restore would overwrite files that have appeared since it began.
func (s *Store) checkStillEmpty(c model.VolumeChange) error {
	r, _ := s.readReplacement(phaseStaged, c.Name)
	if !s.staged(c) || r.Replace {
		return nil
	}
	if !isEmpty(s.directory(c.Name)) {
		return api.Errorf(api.CodeConflict, "volume %s now contains data: run the command again", c.Name)
	}
	return nil
}

func (s *Store) install(c model.VolumeChange) (*model.VolumeDone, error) {
	if err := s.replaceFiles(c); err != nil {
		return nil, err
	}
	err := s.continueHistory(c)
	done := &model.VolumeDone{Volume: s.volume(c.Name)}
	for _, t := range s.trash() {
		if t.Move == c.Request {
			done.Trashed = &t
		}
	}
	return done, err
}

func (s *Store) replaceFiles(c model.VolumeChange) error {
	r, err := s.readReplacement(phaseStaged, c.Name)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case err == nil && r.Move == c.Request:
		if entries, _ := ownEntries(r.New); len(entries) == 0 {
			return fmt.Errorf("the restored files of volume %s are missing: check that its disk is mounted", c.Name)
		}
		if err := os.Rename(s.path(phaseStaged+c.Name), s.path(phaseClearing+c.Name)); err != nil {
			return err
		}
		if err := s.sync(); err != nil {
			return err
		}
	}
	return s.finishReplacement(c.Name)
}

// finishReplacement runs the remaining phases, if the volume's replacement has begun.
func (s *Store) finishReplacement(name string) error {
	for _, phase := range []string{phaseClearing, phaseFilling, phaseCleaning} {
		if _, err := os.Stat(s.path(phase + name)); err != nil && !errors.Is(err, unix.EIO) {
			continue
		}
		err := s.runPhase(phase, name)
		if err == nil {
			err = s.sync()
		}
		if err != nil {
			return fmt.Errorf("failed to finish the restore of volume %s: %w", name, err)
		}
	}
	return nil
}

func (s *Store) runPhase(phase, name string) error {
	r, err := s.readReplacement(phase, name)
	dir := s.directory(name)
	if err != nil || dir == "" {
		return cmp.Or(err, errors.New("its directory is missing"))
	}
	from, to, next := dir, r.Work+"/old", phaseFilling
	switch phase {
	case phaseFilling:
		from, to, next = r.New, dir, phaseCleaning
	case phaseCleaning:
		if err := s.keepOldFiles(r, dir); err != nil {
			return err
		}
		_ = s.throwAway(name, r.Work) // Ignore an error, so that leftover files don't keep the task from starting.
		if err := writeRoot(dir, r.Root); err != nil {
			return err
		}
		if err := dirtree.Flush(dir); err != nil {
			return err
		}
		return os.Remove(s.path(phase + name))
	}
	if err := moveEntries(from, to); err != nil {
		return err
	}
	return os.Rename(s.path(phase+name), s.path(next+name))
}

// keepOldFiles moves the old files of dir into their entry of the trash. If the new files came from the trash, it drops
// their entry.
func (s *Store) keepOldFiles(r replacement, dir string) error {
	s.dropTrash(r.Source)
	switch {
	case r.Trash == "" || !exists(r.Old):
		return nil
	case isEmpty(r.Old):
		s.dropTrash(r.Trash)
		return nil
	}
	root, err := readRoot(dir)
	if err != nil {
		return err
	}
	kept := s.trashPath(r.Trash, trashData)
	if err := os.Rename(r.Old, kept); err != nil {
		return err
	}
	_ = writeRoot(kept, root) // The files matter more than the mode of their directory.
	return atomicfile.SyncDir(s.trashPath(r.Trash))
}

// moveEntries moves all data between two directories, and writes that to disk.
func moveEntries(from, to string) error {
	entries, err := ownEntries(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.Rename(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return dirtree.Flush(to) // fails for an unmounted disk, which otherwise looks as if all files had moved
}

// discardStaged deletes the files of a restore that wasn't installed.
func (s *Store) discardStaged(c model.VolumeChange) error {
	r, err := s.readReplacement(phaseStaged, c.Name)
	if err == nil && r.Move != c.Request {
		return nil
	}
	if err := s.finishReplacement(c.Name); err != nil {
		return err
	}
	if err := os.RemoveAll(s.path(phaseStaged + c.Name)); err != nil {
		return err
	}
	s.dropTrash(r.Trash)
	work := s.workDir(c.Name)
	if !exists(work) {
		return nil
	}
	return s.throwAway(c.Name, work)
}
