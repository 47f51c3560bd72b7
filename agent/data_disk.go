package agent

import (
	"fmt"
	"path/filepath"

	"cube/api"
	"cube/internal/lib/fstab"
	"cube/internal/lib/identity"
)

// checkDataDisk keeps an agent from starting anew on the mount point of a disk that isn't mounted. A server would start
// an empty cluster there. wanted and mounted are the files that list what should be mounted, and what is.
func checkDataDisk(dataDir, wanted, mounted string) error {
	for _, role := range []api.Role{api.RoleServer, api.RoleClient} {
		dir := withoutLinks(filepath.Join(dataDir, string(role)))
		want := fstab.MountPoint(wanted, dir)
		if len(want) > len(fstab.MountPoint(mounted, dir)) && !hasIdentity(dataDir, want) {
			return fmt.Errorf("the disk for the data directory %s is not mounted: mount %s, or remove it from %s",
				dataDir, want, wanted)
		}
	}
	return nil
}

// hasIdentity reports whether an agent already keeps its state below the mount point. It then starts nothing anew.
func hasIdentity(dataDir, mountPoint string) bool {
	for _, role := range []api.Role{api.RoleServer, api.RoleClient} {
		file := withoutLinks(filepath.Join(dataDir, string(role), identity.FileName))
		if below, _ := filepath.Rel(mountPoint, file); filepath.IsLocal(below) && exists(file) {
			return true
		}
	}
	return false
}

// withoutLinks resolves the symbolic links in the part of an absolute path that exists.
func withoutLinks(path string) string {
	resolved, err := filepath.EvalSymlinks(path)
	if err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(withoutLinks(parent), filepath.Base(path))
	}
	return path
}
