package volumestore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/storage/volumetar"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/background"
	"cube/internal/lib/dirtree"
)

// The trash keeps data that was deleted or replaced, for api.TrashRetention:
//
//	.trash/ID/copy.json  an api.TrashedCopy; without it, the entry is garbage
//	.trash/ID/data/      the files; without them, the entry is still being prepared
//
// An entry is prepared first, so that the step which can't be taken back is a rename that needs no disk space.
const (
	trashDir    = ".trash"
	trashRecord = "copy.json"
	trashData   = "data"
)

func (s *Store) trashPath(id string, file ...string) string {
	return filepath.Join(s.dir, trashDir, id, filepath.Join(file...))
}

// Trash returns the copies in the trash, oldest first.
func (s *Store) Trash() []api.TrashedCopy {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.trash()
}

func (s *Store) trash() (copies []api.TrashedCopy) {
	entries, _ := os.ReadDir(s.path(trashDir)) // missing until something is deleted
	for _, e := range entries {
		if t, err := s.trashed(e.Name()); err == nil && exists(t.Path) {
			copies = append(copies, t)
		}
	}
	slices.SortStableFunc(copies, func(a, b api.TrashedCopy) int { return a.At.Compare(b.At) })
	return copies
}

func (s *Store) trashed(id string) (t api.TrashedCopy, err error) {
	err = readRecord(s.trashPath(id, trashRecord), &t)
	t.Path = s.trashPath(id, trashData)
	return t, err
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// checkTrashed returns an error unless the trash has this copy of the volume.
func (s *Store) checkTrashed(name, id string) error {
	if !slices.ContainsFunc(s.trash(), func(t api.TrashedCopy) bool { return t.ID == id && t.Volume == name }) {
		return api.Errorf(api.CodeNotFound, "copy %.8q of volume %s is no longer in the trash", id, name)
	}
	return nil
}

// prepareTrash makes an entry for a volume's data. The caller then renames the data to its Path.
func (s *Store) prepareTrash(name, move string) (api.TrashedCopy, error) {
	v, now := s.volume(name), time.Now().UTC()
	t := api.TrashedCopy{ID: newID(), Volume: name, Namespaces: v.Namespaces,
		Label: v.Label, Host: v.IsConfigured(), Move: move, At: now, Until: now.Add(api.TrashRetention)}
	t.Path = s.trashPath(t.ID, trashData)
	t.History = append([]string{s.record(name).ID}, s.record(name).Replaces...)
	if len(s.trash()) >= api.MaxNodeVolumes {
		return t, noRoom(fmt.Errorf("it already has %d copies", api.MaxNodeVolumes))
	}
	if err := s.writeTrashEntry(t); err != nil {
		return t, noRoom(err)
	}
	return t, nil
}

func (s *Store) writeTrashEntry(t api.TrashedCopy) error {
	if err := os.MkdirAll(s.trashPath(t.ID), 0o700); err != nil {
		return err
	}
	if err := writeRecord(s.trashPath(t.ID, trashRecord), t); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(s.path(trashDir)); err != nil {
		return err
	}
	return s.sync()
}

func noRoom(cause error) error {
	return api.Errorf(api.CodeConflict, "the node's trash has no room for the current data (%w). Make room, or add -no-undo to delete that data for good. For an import, first use 'cube volume delete -no-undo'", cause)
}

// causesShortage reports whether keeping size bytes is to blame for a disk that is short of space. free is the space
// that would be left. A disk is short of space if less than a tenth is free.
func causesShortage(size, free, total int64) bool {
	short := free < total/10
	enoughIfDeleted := free+size >= total/10
	return short && (enoughIfDeleted || size > free)
}

// checkRoom returns an error if the disk of path has no room to keep the files of dir. Set copied if the files still
// have to be copied to that disk.
func checkRoom(dir, path string, copied bool) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(path, &disk); err != nil || isEmpty(dir) {
		return err
	}
	size := sizeOf(context.Background(), dir)
	free := int64(disk.Bavail) * int64(disk.Bsize)
	if copied {
		free -= size
	}
	if causesShortage(size, free, int64(disk.Blocks)*int64(disk.Bsize)) {
		return noRoom(fmt.Errorf("its %s would leave less than 10%% of the disk free", api.FormatBytes(size)))
	}
	return nil
}

// copyToTrash copies a volume whose files can't be renamed into the trash.
func copyToTrash(dir, to string) error {
	if err := checkRoom(dir, filepath.Dir(to), true); err != nil {
		return err
	}
	if err := copyTree(dir, to); err != nil {
		return noRoom(err)
	}
	return nil
}

// copyTree makes an exact copy of a directory, and writes it to disk.
func copyTree(from, to string) error {
	archive := background.Pipe(context.Background(), func(ctx context.Context, w *io.PipeWriter) error {
		return volumetar.Pack(ctx, w, from)
	})
	defer archive.Close()
	return volumetar.Unpack(archive, to, func(_, _ int64) {})
}

// erase takes a copy out of the trash. TidyTrash deletes its files.
func (s *Store) erase(name, id string) error {
	if s.restoreUses(name, id) {
		return api.Errorf(api.CodeConflict, "volume %s is being restored: try again afterward", name)
	}
	return os.Remove(s.trashPath(id, trashRecord))
}

// dropTrash makes an entry garbage, if there is one. If that fails, the entry expires later.
func (s *Store) dropTrash(id string) {
	if id != "" {
		_ = os.Remove(s.trashPath(id, trashRecord))
	}
}

// restoreUses reports whether a restore of the volume may need an entry of the trash.
func (s *Store) restoreUses(name, id string) bool {
	for _, phase := range []string{phaseStaged, phaseClearing, phaseFilling, phaseCleaning} {
		r, err := s.readReplacement(phase, name)
		namesEntry := r.Source == id || r.Trash == id
		unreadable := err != nil && !errors.Is(err, fs.ErrNotExist)
		if namesEntry || unreadable {
			return true
		}
	}
	return s.receiving(name)
}

// TidyTrash deletes garbage and the copies that have expired, and measures new copies. It can take long, but delays
// nothing else.
func (s *Store) TidyTrash(ctx context.Context) (problems error) {
	problems = s.sweepGarbage()
	entries, _ := os.ReadDir(s.path(trashDir)) // missing until something is deleted
	for _, e := range entries {
		t, garbage := s.expire(e.Name())
		if garbage {
			problems = errors.Join(problems, dirtree.Remove(s.trashPath(e.Name())))
			continue
		}
		unmeasured := t.ID != "" && t.Size == 0
		if unmeasured && exists(t.Path) {
			problems = errors.Join(problems, s.setTrashedSize(t.ID, max(1, sizeOf(ctx, t.Path))))
		}
	}
	return problems
}

// expire reports whether an entry's files may be deleted. It first erases the record if the entry has expired, or if a
// crash has left it without data. An entry stays if its record exists but can't be read.
func (s *Store) expire(id string) (_ api.TrashedCopy, garbage bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, err := s.trashed(id)
	if err != nil {
		return t, errors.Is(err, fs.ErrNotExist)
	}
	_, dataErr := os.Lstat(t.Path)
	over := time.Now().After(t.Until) || errors.Is(dataErr, fs.ErrNotExist)
	if !over {
		return t, false
	}
	return t, s.erase(t.Volume, id) == nil
}

func (s *Store) setTrashedSize(id string, size int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, err := s.trashed(id)
	if err != nil {
		return err
	}
	t.Size = size
	return writeRecord(s.trashPath(id, trashRecord), t)
}
