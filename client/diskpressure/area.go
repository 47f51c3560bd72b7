package diskpressure

import (
	"context"
	"errors"
	"slices"

	"cube/api"
	"cube/client/driver"
	"cube/client/instance"
	"cube/client/launch"
	"cube/client/runner"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/diskspace"
)

// diskArea is a place that instances write to: a volume, an ephemeral disk, or the writable layers of an
// allocation's containers.
type diskArea struct {
	namespace api.Root
	path      string   // "" for writable layers
	scratch   bool     // no later allocation needs the files
	writers   []api.ID // the allocations that use it and have not ended
	bytes     int64
}

// measureDisk returns the node's areas with the space that they take on a disk. This can take long, so it returns nil
// if only the default namespace uses the node.
func (w *Watcher) measureDisk(ctx context.Context, d diskspace.Space, hasContainers bool) []diskArea {
	list := func(use driver.DiskUse) (areas []diskArea) {
		// This only fails at shutdown.
		_ = w.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) { areas = w.diskAreas(r, use) })
		return areas
	}
	areas := list(driver.DiskUse{})
	if !slices.ContainsFunc(areas, func(a diskArea) bool { return a.namespace != api.DefaultNamespace }) {
		return nil
	}
	if engine := w.cfg.Drivers.DiskUser(); hasContainers && engine != nil {
		use, err := engine.DiskUse(ctx)
		if err != nil {
			w.cfg.Log.Warn("failed to measure the containers on a disk that is almost full", "error", err)
		}
		areas = list(use)
	}
	for i, a := range areas {
		if a.path == "" {
			continue
		}
		n, err := dirtree.Size(ctx, a.path, d.Device)
		if errors.Is(err, dirtree.ErrTooDeep) {
			n = d.Size - d.Free // Hiding files must not pay off.
		} else if err != nil {
			return nil
		}
		areas[i].bytes = n
	}
	return areas
}

// diskAreas lists the node's areas. Only the writable layers have their size filled in.
func (w *Watcher) diskAreas(r *runner.Loop, use driver.DiskUse) (areas []diskArea) {
	positions := map[string]int{} // by path
	add := func(a *instance.Allocation, area diskArea) {
		i, known := positions[area.path]
		if !known || area.path == "" {
			i = len(areas)
			positions[area.path] = i
			area.namespace = api.RootNamespaceOf(a.Job())
			areas = append(areas, area)
		}
		if !a.Ended() {
			areas[i].writers = append(areas[i].writers, a.ID())
		}
	}
	for a := range r.Allocations() {
		add(a, diskArea{scratch: true, bytes: use.Layers[a.ID()]})
		if t := r.Task(a); t != nil && len(t.EphemeralDisks) > 0 {
			dir := w.cfg.Dir.Allocation(r.FormatID(a.ID()))
			for i := range t.EphemeralDisks {
				add(a, diskArea{path: launch.EphemeralDiskDir(dir, i), scratch: true})
			}
		}
	}
	for _, v := range w.cfg.Node.Describe().Volumes {
		if area := volumeArea(r, v); area.namespace != "" {
			areas = append(areas, area)
		}
	}
	return areas
}

// volumeArea charges a volume to the namespace that writes to it, or else to the one that owns it. Nobody is charged
// for a host directory, or for a volume that several namespaces write to.
func volumeArea(r *runner.Loop, v api.NodeVolume) diskArea {
	area := diskArea{path: v.Path}
	if v.Made == nil {
		return area
	}
	if len(v.Namespaces) == 1 && v.Namespaces[0] != api.AllNamespaces {
		area.namespace = api.RootNamespace(v.Namespaces[0])
	}
	writes := func(w api.VolumeRequest) bool { return w.Source == v.Name && !w.Reads() }
	for a := range r.Allocations() {
		if t := r.Task(a); t == nil || a.Ended() || !slices.ContainsFunc(t.Volumes, writes) {
			continue
		}
		if len(area.writers) > 0 && area.namespace != api.RootNamespaceOf(a.Job()) {
			return diskArea{}
		}
		area.namespace = api.RootNamespaceOf(a.Job())
		area.writers = append(area.writers, a.ID())
	}
	return area
}
