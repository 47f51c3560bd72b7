package volumestore

import (
	"fmt"
	"os"
	"path/filepath"

	"cube/api"
	"cube/internal/lib/atomicfile"
)

const mountPrefix = ".mount-"

// BeginBackup notes that a volume has backups, unless rpc.BackupOrder.MayEmpty is set. It returns an error if the disk
// that held the volume at the previous call is no longer mounted, or if its directory was swapped. Backups of the wrong
// directory would push out the good ones.
func (s *Store) BeginBackup(v api.NodeVolume, mayEmpty bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.record(v.Name); r.Filled && r.BackedUp == mayEmpty {
		r.BackedUp = !mayEmpty
		s.saveObserved(v.Name, r)
	}
	if err := checkAndRecordMount(resolve(v.Path), s.path(mountPrefix+v.Name)); err != nil {
		return err
	}
	if s.swapped(s.record(v.Name), v.Path) {
		return fmt.Errorf("%s is not the directory that had the data: put that back, or restore a backup", v.Path)
	}
	return nil
}

// checkAndRecordMount is like checkMounted, but also writes the current mount point of dir to the file named record.
func checkAndRecordMount(dir, record string) error {
	if err := checkMounted(dir, record); err != nil {
		return err
	}
	h, err := inspectHost(nil)
	if err != nil {
		return err
	}
	known, _ := os.ReadFile(record) // missing at the first call
	point := h.mountOf(dir).point
	if string(known) != point && os.MkdirAll(filepath.Dir(record), 0o711) == nil {
		_ = atomicfile.Write(record, []byte(point)) // A full disk must not prevent the backup.
	}
	return nil
}

func (s *Store) checkMounted(name, dir string) error {
	return checkMounted(dir, s.path(mountPrefix+name))
}

// checkMounted returns an error if dir is below the mount point in the file named record, and that is not mounted.
func checkMounted(dir, record string) error {
	point, _ := os.ReadFile(record) // missing until the first checkAndRecordMount
	h, err := inspectHost(nil)
	if err != nil {
		return err
	}
	if within(dir, string(point)) && len(h.mountOf(dir).point) < len(point) {
		return fmt.Errorf("its file system is not mounted at %s: mount it, or delete %s if it is gone for good",
			point, record)
	}
	return nil
}

func checkNoMountsIn(dir string) error {
	h, err := inspectHost(nil)
	if err != nil {
		return err
	}
	for _, m := range h.mounts {
		if m.point != dir && within(m.point, dir) {
			return fmt.Errorf("another file system is mounted inside the volume: unmount %s first", m.point)
		}
	}
	return nil
}
