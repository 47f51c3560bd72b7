package docker

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/volume"
	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/model"
)

// An image volume is a Docker volume for a VOLUME of an image that nothing else is mounted on. It is named after the
// allocation that had it first, so that each later container finds the data of the one before.

const (
	labelPath  = "cube.path"  // where an image volume is mounted
	labelImage = "cube.image" // ID of the image that an image volume was filled from

	maxComparisons = 4 // image volumes that are read at once
)

var _ driver.ImageVolumes = (*Driver)(nil)

// imageVolumeMounts returns the mounts for the image volumes of a new container. Docker creates and fills the missing
// volumes along with the container.
func (d *Driver) imageVolumeMounts(ctx context.Context, c *driver.Config, o *options) ([]mount.Mount, error) {
	if c.ImageVolumesOf == 0 {
		return nil, nil
	}
	i, err := d.engine.ImageInspect(ctx, c.Image)
	if errdefs.IsInvalidArgument(err) {
		return nil, nil // creating the container will fail with a better message
	}
	if err != nil || i.Config == nil {
		return nil, err
	}
	covered := map[string]bool{}
	for _, v := range c.Volumes {
		covered[path.Clean(v.Destination)] = true
	}
	for _, entry := range o.passed.list("host_paths") {
		covered[hostPathDestination(entry)] = true
	}
	for p := range o.tmpfs {
		covered[path.Clean(p)] = true
	}
	var mounts []mount.Mount
	id := d.text.Format(c.ImageVolumesOf)
	for _, p := range slices.Sorted(maps.Keys(i.Config.Volumes)) {
		if p = path.Clean(p); covered[p] || !path.IsAbs(p) {
			continue
		}
		covered[p] = true
		sum := sha256.Sum256([]byte(strings.Join([]string{d.owner.ClusterID, d.owner.NodeID, c.Key.Part, p}, "\x00")))
		mounts = append(mounts, mount.Mount{
			Type: mount.TypeVolume, Source: fmt.Sprintf("cube-%s-%x", id, sum[:8]), Target: p,
			VolumeOptions: &mount.VolumeOptions{Labels: map[string]string{
				labelCluster: d.owner.ClusterID, labelNode: d.owner.NodeID, labelJob: c.Job, labelTask: c.Task,
				labelAlloc: id, labelPart: c.Key.Part, labelPath: p, labelImage: i.ID,
			}},
		})
	}
	return mounts, nil
}

// imageVolumes returns the owner's image volumes by allocation. Those of the main container come first.
func (d *Driver) imageVolumes(ctx context.Context) (map[api.ID][]*volume.Volume, error) {
	if err := d.negotiate(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	list, err := d.engine.VolumeList(ctx, volume.ListOptions{Filters: d.ownFilters()})
	if err != nil {
		return nil, fmt.Errorf("failed to list volumes: %s", d.errorText(err))
	}
	slices.SortFunc(list.Volumes, func(a, b *volume.Volume) int {
		return strings.Compare(a.Labels[labelPart], b.Labels[labelPart])
	})
	found := map[api.ID][]*volume.Volume{}
	for _, v := range list.Volumes {
		if id, ok := d.text.Parse(v.Labels[labelAlloc]); ok {
			found[id] = append(found[id], v)
		}
	}
	return found, nil
}

// ImageVolumeOwners implements driver.ImageVolumes.
func (d *Driver) ImageVolumeOwners(ctx context.Context) ([]api.ID, error) {
	all, err := d.imageVolumes(ctx)
	return slices.Sorted(maps.Keys(all)), err
}

// RemoveImageVolumes implements driver.ImageVolumes.
func (d *Driver) RemoveImageVolumes(ctx context.Context, allocations []api.ID) error {
	all, err := d.imageVolumes(ctx)
	if err != nil {
		return err
	}
	err = d.removeOldHelpers(ctx)
	for _, id := range allocations {
		for _, v := range all[id] {
			call, cancel := d.withTimeout(ctx)
			if e := d.engine.VolumeRemove(call, v.Name, false); e != nil && !isNotFound(e) {
				err = errors.Join(err, fmt.Errorf("failed to remove volume %s: %s", v.Name, d.errorText(e)))
			}
			cancel()
		}
	}
	return err
}

// ImageData implements driver.ImageVolumes.
func (d *Driver) ImageData(ctx context.Context, allocations []api.ID) ([]model.ImageData, error) {
	all, err := d.imageVolumes(ctx)
	if err != nil {
		return nil, err
	}
	var asked []model.ImageData
	var volumes []*volume.Volume
	for _, id := range allocations {
		for _, v := range all[id] {
			asked = append(asked, model.ImageData{Allocation: id, Part: v.Labels[labelPart], Path: v.Labels[labelPath]})
			volumes = append(volumes, v)
		}
	}
	var group errgroup.Group
	group.SetLimit(maxComparisons)
	for i, v := range volumes {
		group.Go(func() error {
			written, err := d.wasWritten(ctx, v)
			if err == nil && !written {
				asked[i].Allocation = 0
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		d.log.Warn("failed to read an image volume; assuming that it holds data", "error", err)
	}
	return slices.DeleteFunc(asked, func(d model.ImageData) bool { return d.Allocation == 0 }), nil
}

// fileVersion is what a write changes about a file.
type fileVersion struct {
	size, modified int64
}

// wasWritten reports whether an image volume has a file that its image doesn't have in the same form. Directories and
// empty files, such as locks, are not data.
func (d *Driver) wasWritten(ctx context.Context, v *volume.Volume) (written bool, err error) {
	at := helperPath()
	err = d.withHelper(ctx, v.Labels[labelImage], []mount.Mount{readVolume(v.Name, at)}, func(id string) error {
		original := map[string]fileVersion{}
		err := d.eachFile(ctx, id, v.Labels[labelPath], func(name string, f fileVersion) bool {
			original[name] = f
			return true
		})
		if err != nil {
			return err
		}
		return d.eachFile(ctx, id, at, func(name string, f fileVersion) bool {
			written = original[name] != f
			return !written
		})
	})
	return written, err
}

// eachFile visits the non-empty regular files below a directory of a container, until visit returns false.
func (d *Driver) eachFile(ctx context.Context, id, dir string, visit func(string, fileVersion) bool) error {
	archive, _, err := d.openDir(ctx, id, dir)
	if archive == nil {
		return err
	}
	defer archive.Close()
	for files := tar.NewReader(archive); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		_, name, _ := strings.Cut(h.Name, "/")
		if h.Size > 0 && !visit(name, fileVersion{h.Size, h.ModTime.Unix()}) {
			return nil
		}
	}
}
