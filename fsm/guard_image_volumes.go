package fsm

import (
	"cmp"
	"slices"

	"cube/api"
)

// imageVolumes finds the data above or inside which an image has a new VOLUME. The program has probably moved its data
// directory, as PostgreSQL did between versions 17 and 18, and would start empty.
func (c *comparison) imageVolumes(old, next *api.Job) {
	if old == nil {
		return
	}
	for _, bound := range append(c.before.volumes.copiesOf(next.Name), c.before.unboundCopies(old)...) {
		b := bound[0]
		was, is := writerOf(old, b), writerOf(next, b)
		if was == nil || is == nil {
			continue
		}
		for _, part := range is.ImageUsers() {
			path := newVolumeNear(cmp.Or(was.Container(part), was), is.Container(part), b.Volume)
			if path != "" && c.before.mayHoldData(b) {
				l := c.lose(api.LossImageVolume, b.NodeID, b.Volume)
				l.Data.Job, l.Data.Instance = b.Job, b.Instance()
				l.Path = path
				break
			}
		}
	}
}

// writerOf returns the binding's task. If that was renamed, it returns another that writes to the volume, or nil.
func writerOf(j *api.Job, b api.VolumeBinding) *api.Task {
	if t := j.Task(b.Task); t != nil {
		return t
	}
	for t, r := range writtenVolumes(j) {
		if r.Source == b.Volume {
			return t
		}
	}
	return nil
}

// newVolumeNear returns a VOLUME that a container gains above or inside its mount of a volume, or "".
func newVolumeNear(was, is *api.Task, volume string) string {
	gained := is.ImageVolumes
	if _, digest := api.SplitPin(is.Image); digest != "" && was.Image == is.Image {
		gained = was.Undeclared(gained) // The servers may only now have been able to read the image.
	}
	for _, path := range gained {
		kept := slices.ContainsFunc(was.Mounts(), func(r api.VolumeRequest) bool { return r.Destination == path })
		near := func(r api.VolumeRequest) bool { return r.Source == volume && r.NestsWith(path) }
		if !kept && !slices.Contains(was.ImageVolumes, path) && slices.ContainsFunc(is.Volumes, near) {
			return path
		}
	}
	return ""
}
