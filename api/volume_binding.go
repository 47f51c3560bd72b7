package api

import (
	"cmp"
	"slices"
	"strings"

	"cube/api/reason"
)

// VolumeBinding says that a slot uses a volume, which keeps it on the node of the volume's home. A binding outlives the
// slot's allocations, its job and the node. It ends only when a user releases or deletes the volume.
type VolumeBinding struct {
	Job      string    // see Job.VolumeOwner
	Task     string    // empty until a task is placed on the volume
	Slot     uint32    // the number in web[2]
	Borrowed bool      `json:",omitempty"` // see VolumeBorrowed
	Use      VolumeUse `json:",omitzero"`

	// The rest describes the volume and its home.
	VolumeID string
	Volume   string      // its name
	Label    VolumeLabel `json:"-"`
	NodeID   string
	NodeName string
	Copy     string `json:",omitempty"` // see CopyRecord.ID
	State    CopyState
}

// VolumeUse is how a job last used a volume. The next version is compared with it, even after a purge.
type VolumeUse struct {
	Mounts     []VolumeMount `json:",omitempty"`
	BackedUp   bool          `json:",omitempty"`
	Continuous bool          `json:",omitempty"` // see VolumeBackupPolicy
	Unused     bool          `json:",omitempty"` // the job has dropped the volume, or has no instance for this copy

	File, Set, Repository string   `json:",omitempty"` // see Job
	Passwords             []string `json:",omitempty"` // see Job.DataPasswords
}

// VolumeMount says what a program sees of a volume at one path.
type VolumeMount struct {
	Path    string   `json:",omitempty"` // see VolumeRequest.Destination
	Subpath string   `json:",omitempty"` // see VolumeRequest.MountedPath
	Covered []string `json:",omitempty"` // the paths below Path at which it sees something else
	// ImageVolumes has the VOLUMEs of its image above and below Path.
	ImageVolumes []string `json:",omitempty"`
}

// UseOf returns the use that the task makes of a volume, or of a host path that it writes to.
func (t *Task) UseOf(volume string) (u VolumeUse) {
	for _, r := range slices.Concat(t.Volumes, t.hostMounts()) {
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
		if r.Backup == nil {
			continue
		}
		u.BackedUp = true
		if r.Backup.Continuous != "" {
			u.Continuous = true
		}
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
func (b *VolumeBinding) Instance() string {
	return InstanceName(b.Job, cmp.Or(b.Task, ShortName(b.Job)), b.Slot)
}

// Allows reports whether the binding allows the slot to run on n. It may return true even if the volume is currently
// missing from n.
func (b *VolumeBinding) Allows(n *Node) bool {
	if n.ID != b.NodeID {
		return false
	}
	return b.State != CopyMissing || n.Volume(b.Volume) == nil
}

// Lacks returns the reason the slot cannot run on n, or "" if the binding allows it.
func (b *VolumeBinding) Lacks(n *Node) Reason {
	switch {
	case b.Allows(n):
		return ""
	case n.ID != b.NodeID:
		return reason.VolumeElsewhere.New(b.Volume, b.NodeName)
	case n.Volume(b.Volume).State == CopyReplaced:
		return reason.VolumeReplaced.New(b.Volume)
	case n.Volume(b.Volume).Emptied:
		return reason.VolumeEmptied.New(b.Volume)
	}
	return reason.VolumeRecreated.New(b.Volume)
}

// VolumeOwner returns the name under which the job's bindings are stored. All runs of a periodic or parameterized job
// share the same bindings, so each run sees the previous run's data.
func (j *Job) VolumeOwner() string { return cmp.Or(j.Parent, j.Name) }

// BoundClaims returns a request for each volume that t writes to. Writing to a volume pins a slot to the node that
// holds the data. Jobs that run on every node don't need bindings because their instances never move. See also
// VolumeRequest.Bound.
func (j *Job) BoundClaims(t *Task) []VolumeRequest {
	if !j.usesBindings() {
		return nil
	}
	return slices.DeleteFunc(VolumeClaims(t.Volumes), func(r VolumeRequest) bool { return r.Reads() && !r.Bound })
}

// usesBindings reports whether the job's slots get bound to the nodes that hold their data.
func (j *Job) usesBindings() bool {
	if j.Type.EveryNode() {
		return false
	}
	return j.OneOff == nil || !j.OneOff.NoBindings
}

// BoundVolumes returns the names of the volumes in BoundClaims.
func (j *Job) BoundVolumes(t *Task) (names []string) {
	for _, r := range j.BoundClaims(t) {
		names = append(names, r.Source)
	}
	return names
}

// BindingOf selects the named task's binding from the given candidates, which must be the job's bindings for a single
// volume and slot number. If the task has no binding of its own, the task inherits a binding from another task that no
// longer writes to the volume. This lets a task keep its data when it is renamed.
func (j *Job) BindingOf(task string, candidates []VolumeBinding) (b VolumeBinding, ok bool) {
	i := slices.IndexFunc(candidates, func(b VolumeBinding) bool { return b.Task == task })
	if i < 0 {
		i = slices.IndexFunc(candidates, func(b VolumeBinding) bool {
			t := j.Task(b.Task)
			return t == nil || !slices.Contains(j.BoundVolumes(t.ForSlot(b.Slot)), b.Volume)
		})
	}
	if i < 0 {
		return b, false
	}
	return candidates[i], true
}

// Needs reports whether one of the job's tasks is bound to the volume of b, or would be with a higher count.
func (j *Job) Needs(b VolumeBinding) bool {
	return slices.ContainsFunc(j.ForSlot(b.Slot).Tasks, func(t *Task) bool {
		return slices.Contains(j.BoundVolumes(t), b.Volume)
	})
}
