package fsm

import (
	"cmp"
	"slices"

	"cube/api"
)

// This part of the guard compares what each program sees at each path.

// mounts finds the data that the next version of a job would no longer serve or back up.
func (c *comparison) mounts(old, next *api.Job) {
	for _, bound := range c.before.guardedCopies(next.Name) {
		m := c.before.mountOf(next, bound)
		retyped := bound[0].Label.Kind != api.VolumeOffered && bound[0].Label.Kind != next.OwnVolumeKind()
		for _, b := range bound {
			if b.Use.Unused || b.Borrowed || c.before.isHelper(b, old, m) {
				continue
			}
			switch {
			case len(m.tasks) == 0 && retyped:
				c.loseBinding(b, api.Loss{Kind: api.LossRetyped})
			case len(m.tasks) == 0:
				seed := old.ForSlot(b.Label.Slot).SeedOf(b.Volume)
				c.loseBinding(b, api.Loss{Kind: api.LossUnmounted, Seed: seed.Source})
			case len(m.seen) > 0:
				c.paths(b, m)
				c.sidecarsAndHooks(b, old.ForSlot(b.Label.Slot), m)
				c.endedBackups(b, m)
			case !c.before.isSpare(b, m):
				c.loseBinding(b, api.Loss{Kind: api.LossScaledDown})
			}
		}
	}
}

// isHelper reports whether the guard can skip a binding, because another task keeps writing to the volume. That task's
// binding then guards the data. The task of b must only read the volume, or be removed. old may be nil.
func (t *tables) isHelper(b api.VolumeBinding, old *api.Job, m mount) bool {
	keepsWriting := func(o api.VolumeBinding) bool {
		task := m.job.Task(o.Task)
		otherTask := o.Job == b.Job && o.Task != b.Task
		if !otherTask || o.Use.Unused {
			return false
		}
		return task != nil && task.Writes(b.Volume)
	}
	if !slices.ContainsFunc(t.volumes.bindingsOnNode(b.NodeID, b.Volume), keepsWriting) {
		return false
	}
	old = cmp.Or(old.ForSlot(b.Label.Slot), &api.Job{})
	if was := old.Task(b.Task); was != nil && !was.Writes(b.Volume) {
		return true
	}
	takesItsPlace := func(task *api.Task) bool {
		isNew := old.Task(task.Name) == nil && !task.Uses(b.Volume)
		return isNew && slices.ContainsFunc(b.Use.Mounts, func(was api.VolumeMount) bool {
			return slices.Contains(task.MountPoints(), was.Path)
		})
	}
	removed := m.job.Task(b.Task) == nil && len(m.tasks) == 0
	return removed && !slices.ContainsFunc(m.job.Tasks, takesItsPlace)
}

// paths compares a copy that is still mounted with the use that its binding remembers.
func (c *comparison) paths(b api.VolumeBinding, m mount) {
	shows := func(path, subpath string) bool {
		return slices.ContainsFunc(m.seen, func(is api.VolumeMount) bool { return is.Shows(path, subpath) })
	}
	for _, was := range b.Use.Mounts {
		// A program without a container has no mount point. It is told the path.
		if was.Path != "" && !shows(was.Path, was.Subpath) {
			kind := api.LossRemounted
			if slices.ContainsFunc(m.seen, func(is api.VolumeMount) bool { return is.Path == was.Path }) {
				kind = api.LossSubpath
			}
			c.loseBinding(b, api.Loss{Kind: kind, Path: was.Path})
			continue
		}
		for _, is := range m.seen {
			for _, path := range is.Covered {
				if name := was.Find(path); was.Shows(path, name) && !shows(path, name) {
					given := m.providesFileAt(path)
					c.loseBinding(b, api.Loss{Kind: api.LossCovered, Path: path, Subpath: name, Given: given})
				}
			}
		}
	}
}

// sidecarsAndHooks finds the sidecars and hooks that stay, but would no longer see a volume that they write to.
func (c *comparison) sidecarsAndHooks(b api.VolumeBinding, old *api.Job, m mount) {
	if old == nil {
		return
	}
	for _, task := range m.tasks {
		for _, p := range task.Parts {
			was := old.Task(b.Task).Container(p.Name)
			if was == nil || len(p.AsTask(task).UseOf(b.Volume).Mounts) > 0 {
				continue
			}
			for _, r := range was.Volumes {
				if r.Source == b.Volume && !r.Reads() {
					c.loseBinding(b, api.Loss{Kind: api.LossRemounted, Path: r.Destination})
				}
			}
		}
	}
}

// loseBinding fills in l for a binding's copy, and adds it to the losses. It skips duplicates, and copies without data.
func (c *comparison) loseBinding(b api.VolumeBinding, l api.Loss) {
	duplicate := slices.ContainsFunc(c.Losses, func(o api.Loss) bool {
		sameKind := o.Kind == l.Kind || (o.Kind == api.LossImageVolume && l.Kind == api.LossCovered)
		sameCopy := o.Name == b.Volume && o.Data.NodeID == b.NodeID
		return sameKind && sameCopy && o.Path == l.Path
	})
	if duplicate {
		return
	}
	if b.Label.Kind == api.VolumeHostPath {
		// Cube can't see what is in a host path. If the job's own file covers a path there, assume that it only covers
		// configuration.
		if !l.Given {
			c.loseHostPath(b, l)
		}
		return
	}
	matters := c.before.mayHoldData(b) || (b.Use.BackedUp && c.before.hadFiles(b))
	if !matters {
		return
	}
	l.Name = cmp.Or(l.Name, b.Volume)
	l.Data = c.before.VolumeData(b.NodeID, b.Volume)
	l.Data.Source = b.Label.Source
	// A handover must tell this volume from those of other jobs that have the same name.
	if l.Kind == api.LossRenamed {
		l.Data.Several = len(c.before.volumes.named(b.Volume, api.VolumeOffered)) > 1
	}
	l.Data.Job, l.Data.Instance = b.Job, b.Instance()
	c.Losses = append(c.Losses, l)
}

// hadFiles reports whether a binding's copy has ever had files. If it is empty now, only its backups have them.
func (t *tables) hadFiles(b api.VolumeBinding) bool {
	n, ok := t.nodes.get(b.NodeID)
	if !ok {
		return false
	}
	v := n.node.Volume(b.Volume)
	return v != nil && v.Filled
}

// providesFileAt reports whether one of the job's own artifacts or templates is mounted at a path.
func (m mount) providesFileAt(path string) bool {
	return slices.ContainsFunc(m.tasks, func(t *api.Task) bool {
		return slices.ContainsFunc(t.Artifacts, func(a api.Artifact) bool { return a.Path() == path }) ||
			slices.ContainsFunc(t.Templates, func(f api.Template) bool { return f.Destination == path })
	})
}

// isSpare reports whether scaling down may leave a copy unused without consent. That is so if the job marks the volume
// as replicated or per-instance, or if it is a directory of the node that allows several writers.
func (t *tables) isSpare(b api.VolumeBinding, m mount) bool {
	spare := func(r api.VolumeRequest) bool {
		if r.Source != b.Volume {
			return false
		}
		ofNode := r.Access == api.AccessMultiWriter && t.onHost(b.NodeID, b.Volume)
		return r.Replicated || r.PerInstance || ofNode
	}
	return slices.ContainsFunc(m.tasks, func(task *api.Task) bool { return slices.ContainsFunc(task.Volumes, spare) })
}
