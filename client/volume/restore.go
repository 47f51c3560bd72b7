package volume

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/rpc"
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
	phaseCleaning = ".cleaning-" // the old files are being deleted
)

// replacement is the record of a restore into a volume that exists.
type replacement struct {
	Move    string
	Work    string // see workDir
	Replace bool
	Root    rpc.VolumeRoot
}

// FillFunc writes a backup's files to an empty directory. It returns io.ErrUnexpectedEOF if it is worth retrying.
type FillFunc = func(dir string, progress func(written int64)) error

// Restore is like Receive, with a backup as the source. If the volume exists, the files wait for api.VolumeInstall.
// Instances may use the volume until then, unless VolumeProgress reports NeedsStop.
func (s *Store) Restore(o rpc.RestoreOrder, fill FillFunc) error {
	c := o.Change
	var dir, work string
	t, err := s.beginTransfer(c, func() error {
		work = s.workDir(c.Name)
		if dir = s.directory(c.Name); dir == "" {
			return cmp.Or(s.checkMounted(c.Name, resolve(s.dir)), s.accept(c.Name), s.checkShare(c),
				os.MkdirAll(s.dir, 0o711))
		}
		return s.acceptReplacement(o, dir)
	})
	if err != nil {
		return err
	}
	t.total.Store(o.Size)
	err = stage(work, o.Root, func(dir string) error {
		return fill(dir, func(written int64) { t.copied.Store(min(written, o.Size)) })
	})
	switch fresh := filepath.Join(work, "new"); {
	case err != nil:
	case dir == "":
		err = s.adopt(c, fresh)
	default:
		record, invalid := json.Marshal(replacement{c.Request, work, o.Replace, o.Root})
		if err = cmp.Or(invalid, checkMovable(fresh), os.MkdirAll(s.dir, 0o711)); err == nil {
			err = atomicfile.Write(s.path(phaseStaged+c.Name), record)
		}
	}
	if err != nil || dir == "" {
		_ = dirtree.Remove(work) // If this fails, the next attempt or VolumeDiscard reports the error.
	}
	return s.endTransfer(t, err)
}

// directory returns the real path of a volume that is configured or exists, and "" otherwise.
func (s *Store) directory(name string) string {
	if i := slices.IndexFunc(s.static, func(v api.NodeVolume) bool { return v.Name == name }); i >= 0 {
		return resolve(s.static[i].Path)
	}
	if _, made := s.made[name]; made && s.exists(name) {
		return resolve(s.path(name))
	}
	return ""
}

// restoresInside reports whether a restore must work inside the volume, because files may not be renamed into it from
// the store's directory. An instance could tamper with them there.
func (s *Store) restoresInside(name string) bool {
	dir := s.directory(name)
	if dir == "" || s.named(name) {
		return dir != ""
	}
	var inner, outer unix.Stat_t
	h, err := inspectHost(nil)
	return cmp.Or(err, unix.Stat(dir, &inner), unix.Stat(s.dir, &outer)) != nil || inner.Dev != outer.Dev ||
		h.mountOf(dir) != h.mountOf(resolve(s.dir))
}

// workDir returns where a restore keeps its files.
func (s *Store) workDir(name string) string {
	if s.restoresInside(name) {
		return filepath.Join(s.directory(name), restoreDir)
	}
	return s.path(restoreDir + "-" + name)
}

// acceptReplacement finds everything that could stop the replacement once it can't be undone.
func (s *Store) acceptReplacement(o rpc.RestoreOrder, dir string) error {
	name := o.Change.Name
	if s.named(name) {
		usable, _ := s.configured()
		usable, _ = s.guard.filter(usable)
		if !slices.ContainsFunc(usable, func(v api.NodeVolume) bool {
			return v.Name == name && !v.System && !v.ReadOnly && !v.Shared
		}) {
			return fmt.Errorf("volume %s in the node's configuration is read-only, shared or unavailable: "+
				"restore to another node", name)
		}
	}
	err := cmp.Or(s.finishReplacement(name), s.checkMounted(name, dir), checkNoMountsIn(dir), checkMovable(dir))
	if err != nil {
		return err
	}
	if !o.Replace && !isEmpty(dir) {
		return fmt.Errorf("%s already contains data: use -replace to overwrite it", dir)
	}
	return os.RemoveAll(s.path(phaseStaged + name)) // of an abandoned restore
}

// stage fills work/new and writes it to disk. Only the agent can enter work.
func stage(work string, root rpc.VolumeRoot, fill func(dir string) error) error {
	fresh := filepath.Join(work, "new")
	if err := cmp.Or(dirtree.Remove(work), os.Mkdir(work, 0o700)); err != nil {
		return err
	}
	_ = unix.Removexattr(work, "system.posix_acl_default") // if there is one, all files would inherit it
	if err := cmp.Or(os.Mkdir(fresh, 0o700), os.Mkdir(filepath.Join(work, "old"), 0o700)); err != nil {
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
		if kind := stat.Mode & unix.S_IFMT; (kind == unix.S_IFBLK || kind == unix.S_IFCHR) && stat.Rdev != 0 {
			return unix.Unlinkat(dir, name, 0)
		}
		return nil
	})
	return cmp.Or(err, writeRoot(fresh, root), flush(work))
}

// ownEntries returns the entries of dir that are a volume's data.
func ownEntries(dir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !isData(e.Name()) }), err
}

func isData(name string) bool { return name != lostAndFound && name != restoreDir }

// checkMovable returns an error if the agent may not move the entries of dir, or change its mode.
func checkMovable(dir string) error {
	entries, err := ownEntries(dir)
	if err != nil {
		return err
	}
	var stat unix.Stat_t
	if err = cmp.Or(unix.Stat(dir, &stat), unix.Access(dir, unix.W_OK)); err == nil {
		err = unix.Chmod(dir, stat.Mode&0o7777)
	}
	for _, e := range entries {
		if e.IsDir() {
			err = cmp.Or(err, unix.Access(filepath.Join(dir, e.Name()), unix.W_OK))
		}
	}
	if err != nil {
		return fmt.Errorf("the agent can't replace the files in %s: %w", dir, err)
	}
	return nil
}

func (s *Store) readReplacement(phase, name string) (r replacement, err error) {
	text, err := os.ReadFile(s.path(phase + name))
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	return r, err
}

func (s *Store) staged(c api.VolumeChange) bool {
	r, err := s.readReplacement(phaseStaged, c.Name)
	return err == nil && r.Move == c.Request
}

// checkStillEmpty returns an error if a restore would overwrite files that have appeared since it began.
func (s *Store) checkStillEmpty(c api.VolumeChange) error {
	if r, _ := s.readReplacement(phaseStaged, c.Name); s.staged(c) && !r.Replace && !isEmpty(s.directory(c.Name)) {
		return api.Errorf(api.CodeConflict, "volume %s now contains data: use -replace to overwrite it", c.Name)
	}
	return nil
}

func (s *Store) install(c api.VolumeChange) error {
	switch r, err := s.readReplacement(phaseStaged, c.Name); {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case err == nil && r.Move == c.Request:
		if entries, _ := ownEntries(filepath.Join(r.Work, "new")); len(entries) == 0 {
			return fmt.Errorf("the restored files of volume %s are missing: check that its disk is mounted", c.Name)
		}
		if err := cmp.Or(os.Rename(s.path(phaseStaged+c.Name), s.path(phaseClearing+c.Name)), s.sync()); err != nil {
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
		if err := cmp.Or(s.runPhase(phase, name), s.sync()); err != nil {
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
		from, to, next = r.Work+"/new", dir, phaseCleaning
	case phaseCleaning:
		_ = dirtree.Remove(r.Work) // What can't be deleted must not keep the task down.
		if err := cmp.Or(writeRoot(dir, r.Root), flush(dir)); err != nil {
			return err
		}
		return os.Remove(s.path(phase + name))
	}
	if err := moveEntries(from, to); err != nil {
		return err
	}
	return os.Rename(s.path(phase+name), s.path(next+name))
}

// moveEntries moves all data between two directories, and writes that to disk.
func moveEntries(from, to string) error {
	entries, err := ownEntries(from)
	for _, e := range entries {
		err = cmp.Or(err, os.Rename(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())))
	}
	return cmp.Or(err, flush(to)) // fails for an unmounted disk, which otherwise looks as if all files had moved
}

// finishReplacements returns the volumes that are whole, after finishing what a crash has interrupted.
func (s *Store) finishReplacements(all []api.NodeVolume) (whole []api.NodeVolume, problems error) {
	for _, v := range all {
		if err := s.finishReplacement(v.Name); err != nil {
			problems = errors.Join(problems, err)
		} else {
			whole = append(whole, v)
		}
	}
	return whole, problems
}

// discardStaged deletes the files of a restore that wasn't installed.
func (s *Store) discardStaged(c api.VolumeChange) error {
	if r, err := s.readReplacement(phaseStaged, c.Name); err == nil && r.Move != c.Request {
		return nil
	}
	if err := cmp.Or(s.finishReplacement(c.Name), os.RemoveAll(s.path(phaseStaged+c.Name))); err != nil {
		return err
	}
	work := s.workDir(c.Name)
	if _, err := os.Lstat(work); err != nil {
		return nil
	}
	return dirtree.Remove(work)
}
