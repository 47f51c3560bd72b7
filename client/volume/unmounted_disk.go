package volume

import (
	"fmt"
	"os"

	"cube/api"
	"cube/internal/lib/atomicfile"
)

const mountPrefix = ".mount-"

// ExpectMounted returns an error if the disk that held the volume at the previous call is no longer mounted. A task
// starts over in the bare directory, and backups of that would push out the real ones.
func (s *Store) ExpectMounted(v api.NodeVolume) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	dir := resolve(v.Path)
	if err := s.checkMounted(v.Name, dir); err != nil {
		return err
	}
	h, err := inspectHost(nil)
	if err == nil && os.MkdirAll(s.dir, 0o711) == nil {
		_ = atomicfile.Write(s.path(mountPrefix+v.Name), []byte(h.mountOf(dir).point)) // back up a full disk too
	}
	return err
}

func (s *Store) checkMounted(name, dir string) error {
	record := s.path(mountPrefix + name)
	point, _ := os.ReadFile(record) // missing until the first backup
	h, err := inspectHost(nil)
	if err == nil && within(dir, string(point)) && len(h.mountOf(dir).point) < len(point) {
		return fmt.Errorf("the volume's disk is not mounted at %s: mount it, or delete %s if the disk is gone for good",
			point, record)
	}
	return err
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
