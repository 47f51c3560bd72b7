package volumestore

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"cube/api"
	"cube/internal/lib/dirtree"
)

// Stored is a directory with a volume's data.
type Stored struct {
	Volume, Path string
	Trashed      bool `json:",omitempty"`
}

// ListStored returns the data under a store's directory. It changes nothing, so the agent may be running.
func ListStored(dir string) (all []Stored) {
	entries, _ := os.ReadDir(dir) // What isn't listed can't be erased.
	for _, e := range entries {
		if !e.Type().IsRegular() && !strings.HasPrefix(e.Name(), ".") {
			all = append(all, Stored{Volume: e.Name(), Path: filepath.Join(dir, e.Name())})
		}
	}
	for _, t := range (&Store{dir: dir}).trash() {
		all = append(all, Stored{Volume: t.Volume, Path: t.Path, Trashed: true})
	}
	s := &Store{dir: dir}
	for _, id := range s.Standbys() {
		t := api.TrashedCopy{Volume: "standby"}
		_ = readRecord(s.standbyPath(id, trashRecord), &t) // An incomplete one has no record.
		all = append(all, Stored{Volume: t.Volume, Path: s.standbyPath(id, trashData), Trashed: true})
	}
	return all
}

// Erase deletes the data and its records for good. The agent must not be running.
func (s Stored) Erase() error {
	parent := filepath.Dir(s.Path)
	if s.Trashed {
		return dirtree.Remove(parent)
	}
	if err := dirtree.Remove(s.Path); err != nil {
		return err
	}
	recordErr := os.RemoveAll(s.Path + ".json")
	mountErr := os.RemoveAll(filepath.Join(parent, mountPrefix+s.Volume))
	return cmp.Or(recordErr, mountErr)
}

// RemoveIfEmpty removes a store's directory, unless it has any data or records.
func RemoveIfEmpty(dir string) {
	_ = syscall.Rmdir(filepath.Join(dir, trashDir))
	_ = syscall.Rmdir(filepath.Join(dir, standbyDir))
	_ = syscall.Rmdir(dir)
}
