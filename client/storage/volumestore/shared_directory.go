package volumestore

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cube/api"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/fstab"
)

// SetShared replaces the shared directories of the node's configuration.
func (g *Guard) SetShared(directories []api.NodeVolume) { g.shared.Store(&directories) }

// FindShared returns all shared directories of the configuration. The error says why some are unavailable. It records
// in dir where they were mounted, and blocks for as long as a file server does.
func (g *Guard) FindShared(dir string) (all []api.SharedDirectory, problems error) {
	for _, v := range *g.shared.Load() {
		err := g.checkShared(v.Path, filepath.Join(dir, v.Name))
		if err != nil {
			problems = errors.Join(problems, fmt.Errorf("shared directory %s: %w", v.Name, err))
		}
		all = append(all, api.SharedDirectory{Name: v.Name, Path: v.Path, ReadOnly: v.ReadOnly,
			Namespaces: v.Namespaces, Unavailable: err != nil})
	}
	return all, problems
}

// InstallationID returns the random ID that is stored in dir, or "" if it can't store one.
func InstallationID(dir string) string {
	file := filepath.Join(dir, ".id") // No directory's name starts with a dot.
	if id, err := os.ReadFile(file); !errors.Is(err, os.ErrNotExist) {
		return string(id)
	}
	if err := os.MkdirAll(dir, 0o711); err != nil {
		return ""
	}
	id := rand.Text()
	if err := atomicfile.Write(file, []byte(id)); err != nil {
		return ""
	}
	return id
}

// checkShared returns an error if a shared directory is unsafe or not mounted. A task that finds a bare mount point
// would start over without its data.
func (g *Guard) checkShared(path, record string) error {
	if _, err := os.Stat(path + "/."); err != nil { // The dot makes an automounter mount it.
		return err
	}
	h, err := inspectHost(g.private)
	if err != nil {
		return err
	}
	if err := g.check(h, path); err != nil {
		return err
	}
	if want := fstab.MountPoint(g.fstab, resolve(path)); len(want) > len(h.mountOf(resolve(path)).point) {
		return fmt.Errorf("its file system is not mounted: mount %s, or remove it from %s", want, g.fstab)
	}
	if h.neverMounted(resolve(path), record) {
		return fmt.Errorf("%s is empty and not mounted: mount it, or create a file in it if this machine is the file server",
			path)
	}
	return checkAndRecordMount(resolve(path), record)
}

// neverMounted reports whether dir is an empty directory on a local disk, of which there is no record yet. A shared
// directory is only on a local disk on the file server itself, and there it has files. So an empty one means that the
// mount is missing.
func (h *host) neverMounted(dir, record string) bool {
	if point, err := os.ReadFile(record); err == nil && within(dir, string(point)) {
		return false
	}
	m := h.mountOf(dir)
	if m.point == dir || isNetworkFileSystem(m.fsType) {
		return false
	}
	return isEmpty(dir)
}

func isNetworkFileSystem(fsType string) bool {
	family, _, _ := strings.Cut(fsType, ".") // as in fuse.glusterfs
	return slices.Contains([]string{"nfs", "nfs4", "cifs", "smb3", "ceph", "fuse", "lustre", "9p", "virtiofs"}, family)
}
