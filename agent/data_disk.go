package agent

import (
	"fmt"
	"path/filepath"

	"cube/agent/config"
	"cube/api"
	"cube/internal/lib/fstab"
	"cube/internal/protocol/identity"
)

const (
	currentMounts = "/proc/self/mounts"
	// usedMounts lists the disks that have held a service's data, in the format of fstab(5). That covers those which
	// are mounted by hand, by ZFS or by a unit of their own.
	usedMounts = "/var/lib/cube.mounts"
)

// guardDataDisk checks that the disk of the data directory is there, and remembers it.
func guardDataDisk(cfg *config.Config) error {
	if cfg.Dev {
		return nil
	}
	if err := checkDataDisk(cfg.DataDir, "/etc/fstab", currentMounts); err != nil {
		return err
	}
	if cfg.NotifySocket == "" { // Only a service starts at boot, with nobody looking.
		return nil
	}
	if err := checkDataDisk(cfg.DataDir, usedMounts, currentMounts); err != nil {
		return err
	}
	_ = recordDataDisk(cfg.DataDir, usedMounts, currentMounts) // An agent without root only has fstab.
	return nil
}

// recordDataDisk adds the data directory's mount points to the file named by used, unless they are already in it.
func recordDataDisk(dataDir, used, mounted string) error {
	for _, role := range []api.Role{api.RoleServer, api.RoleClient} {
		dir := withoutLinks(filepath.Join(dataDir, string(role)))
		if point := fstab.MountPoint(mounted, dir); len(point) > len(fstab.MountPoint(used, dir)) {
			if err := fstab.Add(used, point); err != nil {
				return err
			}
		}
	}
	return nil
}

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

// hasIdentity reports whether an agent already keeps its state below the mount point. Such an agent continues with that
// state, so it can't start an empty cluster.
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
