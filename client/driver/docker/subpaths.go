package docker

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"cube/client/driver"
)

// subpathMounts is outside of the data directory, so that no cleanup can descend into a mount that a crash has left.
const subpathMounts = "/run/cube-subpaths"

// pinSubpaths returns a configuration whose volumes have no subpaths. A task can replace any part of a subpath with a
// link, even after a check, and Docker would follow that on the host (CVE-2017-1002101). So the agent opens the path
// within the volume, and mounts what it has opened where no task can write. The caller must call release once the
// container has started, or if there is an error.
func (d *Driver) pinSubpaths(c *driver.Config) (_ *driver.Config, release func(), err error) {
	pinned := *c
	pinned.Volumes = slices.Clone(c.Volumes)
	var pins []string
	release = func() {
		for _, pin := range pins {
			unpin(pin)
		}
	}
	for i := range pinned.Volumes {
		v := &pinned.Volumes[i]
		if v.Subpath == "" {
			continue
		}
		name := d.name(c) + "." + strconv.Itoa(i)
		pin, attach := filepath.Join(subpathMounts, name), mountOpened
		if os.Geteuid() != 0 {
			pin, attach = filepath.Join(filepath.Dir(v.Path), ".subpath-"+name), linkOpened
		}
		unpin(pin)
		pins = append(pins, pin)
		f, isDir, err := openSubpath(v.Path, v.Subpath)
		if err == nil {
			v.Path, err = attach("/proc/self/fd/"+strconv.Itoa(int(f.Fd())), isDir, pin)
			f.Close()
		}
		if err != nil {
			return nil, release, fmt.Errorf("cannot mount %.80q of volume %s: %w", v.Subpath, v.Name, err)
		}
		v.Subpath = ""
	}
	if len(pins) == 0 {
		return c, release, nil
	}
	return &pinned, release, nil
}

// unpin ignores errors, because there may be nothing to remove, and leftovers do no harm.
func unpin(pin string) {
	_ = unix.Unmount(pin, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
	_ = os.Remove(pin)
}

// openSubpath creates a missing path as a directory that is open to every user, like a new volume.
func openSubpath(volume, name string) (_ *os.File, isDir bool, err error) {
	root, err := os.OpenRoot(volume)
	if err != nil {
		return nil, false, err
	}
	defer root.Close()
	if _, err := root.Lstat(name); errors.Is(err, fs.ErrNotExist) {
		if err := root.MkdirAll(name, 0o755); err != nil {
			return nil, false, err
		}
		if err := root.Chmod(name, 0o777); err != nil {
			return nil, false, err
		}
	}
	f, err := root.OpenFile(name, unix.O_PATH, 0)
	if err != nil {
		return nil, false, err
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&(fs.ModeSymlink|fs.ModeDevice) != 0 {
		f.Close()
		return nil, false, cmp.Or(err, errors.New("it is a link or a device"))
	}
	return f, info.IsDir(), nil
}

// mountOpened puts the mount point on a tmpfs of its own. An engine that doesn't see the agent's mounts then fails,
// instead of giving the container an empty directory.
func mountOpened(opened string, isDir bool, pin string) (string, error) {
	target := filepath.Join(pin, "mount")
	if err := os.MkdirAll(pin, 0o711); err != nil {
		return "", err
	}
	err := unix.Mount("tmpfs", pin, "tmpfs", 0, "size=4k,mode=0711")
	if err != nil {
		return "", err
	}
	if isDir {
		err = os.Mkdir(target, 0o700)
	} else {
		err = os.WriteFile(target, nil, 0o600)
	}
	if err != nil {
		return target, err
	}
	return target, unix.Mount(opened, target, "", unix.MS_BIND, "")
}

// linkOpened is for agents that may not mount.
func linkOpened(opened string, isDir bool, pin string) (string, error) {
	if isDir {
		return "", errors.New("the agent must run as root to mount a directory within a volume")
	}
	return pin, unix.Linkat(unix.AT_FDCWD, opened, unix.AT_FDCWD, pin, unix.AT_SYMLINK_FOLLOW)
}

// makeMountPoints creates the mount points that lie in read-only volumes, as Docker does in writable ones. Only volumes
// of the job itself get them.
func makeMountPoints(volumes []driver.Volume) error {
	for _, inner := range volumes {
		var outer driver.Volume
		for _, v := range volumes {
			if strings.HasPrefix(inner.Destination, v.Destination+"/") && len(v.Destination) > len(outer.Destination) {
				outer = v
			}
		}
		if !outer.ReadOnly || !outer.Own {
			continue
		}
		name := strings.TrimPrefix(inner.Destination, outer.Destination+"/")
		if err := makeMountPoint(outer.Path, name, inner.Path); err != nil {
			return fmt.Errorf("cannot create %.80q in volume %s: %w", name, outer.Name, err)
		}
	}
	return nil
}

func makeMountPoint(volume, name, source string) error {
	root, err := os.OpenRoot(volume)
	if err != nil {
		return err
	}
	defer root.Close()
	if _, err := root.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if info, err := os.Stat(source); err != nil {
		return err
	} else if info.IsDir() {
		return root.MkdirAll(name, 0o755)
	}
	if err := root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := root.OpenFile(name, os.O_CREATE|unix.O_NONBLOCK, 0o644)
	if err != nil {
		return err
	}
	return f.Close()
}
