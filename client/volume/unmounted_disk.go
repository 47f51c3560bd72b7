package volume

import (
	"errors"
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
	return s.expectMounted(v)
}

// withoutUnmounted leaves out the shared volumes whose network file system is no longer mounted. An instance that came
// from another node would start over in the bare directory.
func (s *Store) withoutUnmounted(all []api.NodeVolume) (mounted []api.NodeVolume, problems error) {
	for _, v := range all {
		if v.Shared {
			_, _ = os.Stat(v.Path + "/.") // This makes an automounter mount it.
			if err := s.expectMounted(v); err != nil {
				problems = errors.Join(problems, fmt.Errorf("volume %s: %w", v.Name, err))
				continue
			}
		}
		mounted = append(mounted, v)
	}
	return mounted, problems
}

func (s *Store) expectMounted(v api.NodeVolume) error {
	dir, record := resolve(v.Path), s.path(mountPrefix+v.Name)
	if err := s.checkMounted(v.Name, dir); err != nil {
		return err
	}
	h, err := inspectHost(nil)
	known, _ := os.ReadFile(record) // missing at the first call
	if err == nil && string(known) != h.mountOf(dir).point && os.MkdirAll(s.dir, 0o711) == nil {
		_ = atomicfile.Write(record, []byte(h.mountOf(dir).point)) // back up a full disk too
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
