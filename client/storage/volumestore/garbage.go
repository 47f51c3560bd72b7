package volumestore

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"cube/internal/lib/dirtree"
	"cube/internal/lib/share"
)

// Deleting a large tree takes minutes, and every start of an instance with a volume needs Store.mu. So a tree is only
// renamed while that is locked, and deleted afterward. What a crash leaves behind is deleted by TidyTrash.

const garbagePrefix = ".removed-"

// garbageOf returns how the names of a volume's garbage begin. The volume's own name could make them too long.
func garbageOf(volume string) string {
	sum := sha256.Sum256([]byte(volume))
	return garbagePrefix + hex.EncodeToString(sum[:8])
}

// garbagePath returns an unused path for a tree that belonged to the volume.
func (s *Store) garbagePath(volume string) string { return s.path(garbageOf(volume) + newID()) }

// throwAway turns a tree into garbage, if it exists. A tree inside a volume may be on another disk, and the task must
// not see it, so that one is deleted at once.
func (s *Store) throwAway(volume, path string) error {
	if filepath.Dir(path) != filepath.Clean(s.dir) {
		return dirtree.Remove(path)
	}
	if err := os.Rename(path, s.garbagePath(volume)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// deleteGarbage returns once a volume's garbage is gone. The caller must not have locked s.mu.
func (s *Store) deleteGarbage(volume string) (problems error) {
	for _, name := range s.listGarbage(garbageOf(volume)) {
		_ = s.deleting.Wait(context.Background(), name, share.Each(1)) // It only fails with its context.
		problems = errors.Join(problems, dirtree.Remove(s.path(name)))
		s.deleting.Release(name, 1)
	}
	return problems
}

// sweepGarbage deletes all garbage that nobody else has taken.
func (s *Store) sweepGarbage() (problems error) {
	for _, name := range s.listGarbage(garbagePrefix) {
		if s.deleting.Take(name, 1, share.Each(1)) {
			problems = errors.Join(problems, dirtree.Remove(s.path(name)))
			s.deleting.Release(name, 1)
		}
	}
	return problems
}

func (s *Store) listGarbage(prefix string) (names []string) {
	entries, _ := os.ReadDir(s.dir) // missing until the first volume is created
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			names = append(names, e.Name())
		}
	}
	return names
}
