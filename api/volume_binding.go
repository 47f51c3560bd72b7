package api

import (
	"cmp"
	"slices"
	"strings"

	"cube/api/reason"
)

// VolumeBinding records which node holds a slot's volume data. The slot is pinned to that node, because a volume with
// the same name on another node contains different data. A binding outlives the slot's allocations, its job and the
// node. It follows the data, and ends only when a user releases or deletes the volume.
type VolumeBinding struct {
	Job      string // see Job.VolumeOwner
	Task     string
	Slot     uint32 // the number in web[2]
	Volume   string
	NodeID   string
	NodeName string    // NodeName is stored so that it can still be displayed after the node is removed.
	Borrowed bool      `json:",omitempty"` // see VolumeRequest.Borrowed
	Copy     string    `json:",omitempty"` // see CopyRecord.ID
	Use      VolumeUse `json:",omitzero"`
	// Pending is set until the node reports the volume that it creates for the slot.
	Pending bool `json:",omitempty"`
}

// VolumeUse is how a job last used a volume. The next version is compared with it, even after a purge.
type VolumeUse struct {
	Mounts   []VolumeMount `json:",omitempty"`
	BackedUp bool          `json:",omitempty"`
	Unused   bool          `json:",omitempty"` // the job has dropped the volume, or has no instance for this copy
}

// VolumeMount says what a program sees of a volume at one path.
type VolumeMount struct {
	Path    string   `json:",omitempty"` // see VolumeRequest.Destination
	Subpath string   `json:",omitempty"` // see VolumeRequest.MountedPath
	Covered []string `json:",omitempty"` // the paths below Path at which it sees something else
	// ImageVolumes has the VOLUMEs of its image above and below Path.
	ImageVolumes []string `json:",omitempty"`
}

// UseOf returns the use that the task makes of a volume.
func (t *Task) UseOf(volume string) (u VolumeUse) {
	for _, r := range t.Volumes {
		if r.Source != volume {
			continue
		}
		m := VolumeMount{Path: r.Destination, Subpath: r.MountedPath()}
		for _, p := range t.MountPoints() {
			if r.Contains(p) {
				m.Covered = append(m.Covered, p)
			}
		}
		for _, p := range t.ImageVolumes {
			if r.NestsWith(p) {
				m.ImageVolumes = append(m.ImageVolumes, p)
			}
		}
		u.Mounts = append(u.Mounts, m)
		u.BackedUp = u.BackedUp || r.Backup != nil
	}
	return u
}

// Find returns the name in the volume of a path in the container, which must be Path or lie below it.
func (m VolumeMount) Find(p string) string {
	return strings.TrimPrefix(m.Subpath+strings.TrimPrefix(p, m.Path), "/")
}

// Shows reports whether the program sees the given part of the volume at a path.
func (m VolumeMount) Shows(p, subpath string) bool {
	return PathWithin(p, m.Path) && m.Find(p) == subpath &&
		!slices.ContainsFunc(m.Covered, func(dir string) bool { return PathWithin(p, dir) })
}

// Instance returns the name of the slot, such as db[0].
func (b *VolumeBinding) Instance() string { return InstanceName(b.Job, b.Task, b.Slot) }

// Allows reports whether the binding allows the slot to run on n. It may return true even if the volume is currently
// missing from n.
func (b *VolumeBinding) Allows(n *Node) bool {
	v := n.Volume(b.Volume)
	return n.ID == b.NodeID && (v == nil || b.Pending || (v.ID == b.Copy && !v.Replaced && !v.Emptied))
}

// Lacks returns the reason the slot cannot run on n, or "" if the binding allows it.
func (b *VolumeBinding) Lacks(n *Node) Reason {
	switch {
	case b.Allows(n):
		return ""
	case n.ID != b.NodeID:
		return reason.VolumeElsewhere.New(b.Volume, b.NodeName)
	case n.Volume(b.Volume).Replaced:
		return reason.VolumeReplaced.New(b.Volume)
	case n.Volume(b.Volume).Emptied:
		return reason.VolumeEmptied.New(b.Volume)
	}
	return reason.VolumeRecreated.New(b.Volume)
}

// Lost reports whether the slot had a volume on n that is gone, and that n would create again if it ran the slot.
func (b *VolumeBinding) Lost(n *Node) bool {
	return HasOwnerInName(b.Volume) && !b.Pending && n.Volume(b.Volume) == nil
}

// VolumeOwner returns the name under which the job's bindings are stored. All runs of a periodic or parameterized job
// share the same bindings, so each run sees the previous run's data.
func (j *Job) VolumeOwner() string { return cmp.Or(j.Parent, j.Name) }

// BoundVolumes returns the names of the volumes that t writes to. Writing to a volume pins a slot to the node that
// holds the data. Jobs that run on every node don't need bindings because their instances never move. See also
// VolumeRequest.Bound.
func (j *Job) BoundVolumes(t *Task) (names []string) {
	if j.OneOff != nil && j.OneOff.NoBindings {
		return nil
	}
	for i := range t.Volumes {
		if v := &t.Volumes[i]; (!v.Reads() || v.Bound) && !j.Type.EveryNode() &&
			!slices.Contains(names, v.Source) {
			names = append(names, v.Source)
		}
	}
	return names
}

// WritesAlone reports whether t is a service with one instance, and needs to be the volume's only writer.
func (j *Job) WritesAlone(t *Task, volume string) bool {
	return j.Type == JobService && t.Count == 1 && slices.ContainsFunc(t.Volumes, func(r VolumeRequest) bool {
		return r.Source == volume && r.Access == AccessSingleWriter
	})
}

// BindingOf selects the named task's binding from the given candidates, which must be the job's bindings for a single
// volume and slot number. If the task has no binding of its own, the task inherits a binding from another task that no
// longer writes to the volume. This lets a task keep its data when it is renamed.
func (j *Job) BindingOf(task string, candidates []VolumeBinding) (b VolumeBinding, ok bool) {
	i := slices.IndexFunc(candidates, func(b VolumeBinding) bool { return b.Task == task })
	if i < 0 {
		i = slices.IndexFunc(candidates, func(b VolumeBinding) bool {
			t := j.Task(b.Task)
			return t == nil || !slices.Contains(j.BoundVolumes(t), b.Volume)
		})
	}
	if i < 0 {
		return b, false
	}
	return candidates[i], true
}
