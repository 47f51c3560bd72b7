package fsm

import (
	"cmp"
	"slices"

	"cube/api"
)

// imageVolumes finds the mounts that have a new VOLUME of the image above or inside them. The program has probably
// moved its data directory, as PostgreSQL did between versions 17 and 18, and would start empty.
func (c *comparison) imageVolumes(old, next *api.Job) {
	for _, bound := range c.before.guardedCopies(next.Name) {
		c.imageVolume(bound[0], old, writerOf(next, bound[0]))
	}
	if old == nil {
		return
	}
	for _, was := range old.Tasks {
		for _, r := range was.SharedMounts {
			if path := newVolumeOfTask(was, next.Task(was.Name), r.Source); path != "" {
				c.Losses = append(c.Losses, api.Loss{Kind: api.LossImageVolume, Name: r.Source, Directory: r.Source,
					Path: path, Data: dataOfTask(old, was)})
			}
		}
	}
}

// imageVolume is imageVolumes for one binding. The job and the task may be nil.
func (c *comparison) imageVolume(b api.VolumeBinding, old *api.Job, is *api.Task) {
	var path string
	if old != nil {
		path = newVolumeOfTask(writerOf(old, b), is, b.Volume)
	} else if is != nil && !b.Use.Unused {
		path = newVolumeNear(purgedWriter(b.Use), is, b.Volume)
	}
	if path != "" {
		c.loseBinding(b, api.Loss{Kind: api.LossImageVolume, Path: path})
	}
}

// purgedWriter rebuilds the task of a purged job from the mounts that its binding has recorded.
func purgedWriter(u api.VolumeUse) *api.Task {
	t := &api.Task{}
	for _, m := range u.Mounts {
		t.Volumes = append(t.Volumes, api.VolumeRequest{Destination: m.Path})
		t.ImageVolumes = append(t.ImageVolumes, m.ImageVolumes...)
	}
	return t
}

// newVolumeOfTask is newVolumeNear for all containers of two tasks, which may be nil.
func newVolumeOfTask(was, is *api.Task, source string) string {
	if was == nil || is == nil {
		return ""
	}
	for _, part := range is.ImageUsers() {
		if path := newVolumeNear(cmp.Or(was.Container(part), was), is.Container(part), source); path != "" {
			return path
		}
	}
	return ""
}

// writerOf returns the binding's task. If that was renamed, it returns another that writes to the volume, or nil.
func writerOf(j *api.Job, b api.VolumeBinding) *api.Task {
	j = j.ForSlot(b.Label.Slot)
	if t := j.Task(b.Task); t != nil {
		return t
	}
	for _, t := range j.Tasks {
		writes := func(r api.VolumeRequest) bool { return r.Source == b.Volume && !r.Reads() }
		if slices.ContainsFunc(t.LastingMounts(), writes) {
			return t
		}
	}
	return nil
}

// newVolumeNear returns a VOLUME that a container gains above or inside its mount of a source, or "".
func newVolumeNear(was, is *api.Task, source string) string {
	gained := is.ImageVolumes
	if _, digest := api.SplitPin(is.Image); digest != "" && was.Image == is.Image {
		// The image is the same, but the servers may not have been able to read its volumes before.
		gained = was.Undeclared(gained)
	}
	for _, path := range gained {
		kept := slices.ContainsFunc(was.LastingMounts(),
			func(r api.VolumeRequest) bool { return r.Destination == path })
		if kept || slices.Contains(was.ImageVolumes, path) {
			continue
		}
		near := func(r api.VolumeRequest) bool { return r.Source == source && r.NestsWith(path) }
		if slices.ContainsFunc(is.LastingMounts(), near) {
			return path
		}
	}
	return ""
}
