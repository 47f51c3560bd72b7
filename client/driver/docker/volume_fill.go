package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"golang.org/x/sys/unix"

	"cube/client/driver"
	"cube/internal/lib/dirtree"
)

// fillVolumes gives each of the container's new volumes the files, owner and mode that the image has at its
// destination.
//
// The caller must call unlock once the container exists. From then on, other starts see that the volumes are mounted.
func (d *Driver) fillVolumes(ctx context.Context, c *driver.Config, p driver.Progress) (unlock func(), err error) {
	var held []func()
	unlock = func() {
		for _, release := range held {
			release()
		}
	}
	// Lock in a fixed order, so that two instances can't wait for each other.
	sorted := slices.Clone(c.Volumes)
	slices.SortStableFunc(sorted, func(a, b driver.Volume) int { return strings.Compare(a.Path, b.Path) })
	locked := "" // A volume may be mounted several times.
	for _, v := range sorted {
		if !isNew(v) {
			continue
		}
		if v.Path != locked {
			var release func()
			release, err = d.fills.Lock(ctx, driver.Key{Part: v.Path})
			if err == nil {
				held = append(held, release)
				locked = v.Path
			}
		}
		if err == nil && isNew(v) && takesImageFiles(v) {
			err = d.fillVolume(ctx, c, v, p)
		}
		if err != nil {
			unlock()
			return nil, retryableFailure(fmt.Errorf("failed to fill volume %s: %s", v.Name, d.errorText(err)))
		}
	}
	return unlock, nil
}

// takesImageFiles reports whether this mount fills a new volume from the image.
func takesImageFiles(v driver.Volume) bool {
	if v.NoCopy || v.Destination == "/dev/shm" {
		return false
	}
	return !v.ReadOnly || v.NoWriter
}

// isNew reports whether Cube created the volume and it is still as it was then: empty and open to everybody.
func isNew(v driver.Volume) bool {
	instanceDir := v.Source == "" && !v.Scratch
	if instanceDir || v.Configured {
		return false
	}
	if info, err := os.Lstat(v.Path); err != nil || !info.IsDir() || info.Mode().Perm() != 0o777 {
		return false
	}
	dir, err := os.Open(v.Path)
	if err != nil {
		return false
	}
	defer dir.Close()
	_, err = dir.Readdirnames(1)
	return errors.Is(err, io.EOF)
}

func (d *Driver) fillVolume(ctx context.Context, c *driver.Config, v driver.Volume, progress driver.Progress) error {
	mounted, err := d.isMounted(ctx, v.Path)
	if err != nil {
		return err
	}
	return d.withHelper(ctx, c.Image, nil, func(id string) error {
		files, name, err := d.openDir(ctx, id, v.Destination)
		if files == nil {
			return err
		}
		defer files.Close()
		archive := io.TeeReader(files, &fillProgress{volume: v.Name, report: progress})
		if mounted { // Another task was faster. Its container would not notice if the directory were replaced.
			return d.extract(ctx, c.Image, archive, name, v.Path)
		}
		return replaceEmptyDir(v.Path, func(dir string) error { return d.extract(ctx, c.Image, archive, name, dir) })
	})
}

// fillProgress counts what is copied into a volume, so that a deployment waits for it.
type fillProgress struct {
	volume string
	report driver.Progress
	bytes  int64
}

func (f *fillProgress) Write(p []byte) (int, error) {
	before := f.bytes / mib
	f.bytes += int64(len(p))
	if f.bytes/mib > before {
		f.report(fmt.Sprintf("copying files to volume %s: %d MiB", f.volume, f.bytes/mib))
	}
	return len(p), nil
}

// isMounted reports whether a container that is running, or is about to, uses the directory.
func (d *Driver) isMounted(ctx context.Context, dir string) (bool, error) {
	all, err := d.list(ctx)
	mountsDir := func(m container.MountPoint) bool { return m.Source == dir }
	usesDir := func(c container.Summary) bool {
		ended := c.State == "exited" || c.State == "dead"
		return !ended && slices.ContainsFunc(c.Mounts, mountsDir)
	}
	return slices.ContainsFunc(all, usesDir), err
}

// extract makes dir a copy of the archive's directory with the given name, including its owner and mode.
func (d *Driver) extract(ctx context.Context, image string, archive io.Reader, name, dir string) error {
	parent := helperPath()
	mounts := []mount.Mount{{Type: mount.TypeBind, Source: dir, Target: path.Join(parent, name)}}
	return d.withHelper(ctx, image, mounts, func(id string) error {
		return d.engine().CopyToContainer(ctx, id, parent, archive, container.CopyToContainerOptions{})
	})
}

// replaceEmptyDir fills a directory beside dir and then renames it, so that a crash leaves dir either empty or
// complete. If dir has got files in the meantime, it stays as it is.
func replaceEmptyDir(dir string, fill func(dir string) error) error {
	parent, prefix := filepath.Dir(dir), ".filling-"+filepath.Base(dir)+"."
	leftovers, _ := filepath.Glob(filepath.Join(parent, prefix+"*"))
	for _, l := range leftovers {
		_ = dirtree.Remove(l) // An agent that is not root may be unable to, which only costs space.
	}
	disk, err := os.Open(parent)
	if err != nil {
		return err
	}
	defer disk.Close()
	staged, err := os.MkdirTemp(parent, prefix)
	if err != nil {
		return err
	}
	defer dirtree.Remove(staged)
	if err := fill(staged); err != nil {
		return err
	}
	if err := unix.Syncfs(int(disk.Fd())); err != nil {
		return err
	}
	err = unix.Rename(staged, dir) // os.Rename refuses to replace a directory
	inUse := errors.Is(err, unix.ENOTEMPTY) || errors.Is(err, unix.EEXIST) || errors.Is(err, unix.EBUSY)
	if err != nil && !inUse {
		return err
	}
	return disk.Sync()
}
