package volumestore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"cube/internal/lib/atomicfile"
)

// writableDir is a configured volume that has been mounted with write access.
type writableDir struct {
	Volume  string
	Path    string // with symlinks resolved
	Mounted bool   // false once no instance can write to the directory anymore
}

// writableHistory records the directories that tasks have been allowed to write to. The configuration isn't enough to
// tell: an instance keeps its mounts if the volume is removed, moved or made read-only, even across agent restarts.
// Directories are never forgotten, because the symlinks that an instance has created outlive the instance.
type writableHistory struct {
	file string

	mu     sync.Mutex // guards the fields below and the file
	loaded bool
	dirs   []writableDir // never modified in place
}

func (w *writableHistory) list() ([]writableDir, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	err := w.load()
	return w.dirs, err
}

// add records a directory that is about to be mounted.
func (w *writableHistory) add(volume, path string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.load(); err != nil {
		return err
	}
	added := writableDir{Volume: volume, Path: path, Mounted: true}
	if slices.Contains(w.dirs, added) {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(w.dirs),
		func(d writableDir) bool { return d.Volume == volume && d.Path == path })
	return w.save(append(others, added))
}

// release clears Mounted for the directories that are unused. It holds the lock while it calls unused, so that it
// can't undo the call to add of an instance that starts in the meantime.
func (w *writableHistory) release(unused func(writableDir) bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.load(); err != nil {
		return err
	}
	dirs := slices.Clone(w.dirs)
	for i, d := range dirs {
		dirs[i].Mounted = d.Mounted && !unused(d)
	}
	if slices.Equal(dirs, w.dirs) {
		return nil
	}
	return w.save(dirs)
}

func (w *writableHistory) load() error {
	if w.loaded {
		return nil
	}
	text, err := os.ReadFile(w.file)
	if err == nil {
		err = json.Unmarshal(text, &w.dirs)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("failed to read %s (restore it, or drain the node and delete it): %w", w.file, err)
	}
	w.loaded = true
	return nil
}

func (w *writableHistory) save(dirs []writableDir) error {
	if err := os.MkdirAll(filepath.Dir(w.file), 0o700); err != nil {
		return err
	}
	text, _ := json.Marshal(dirs) // never fails
	if err := atomicfile.Write(w.file, append(text, '\n')); err != nil {
		return err
	}
	w.dirs = dirs
	return nil
}
