package api

import (
	"cmp"
	"fmt"
	"slices"

	"cube/api/reason"
)

// SharedDirectory is a directory from a node's configuration that has the same files on all nodes that offer it, as
// with NFS. Cube doesn't own, move or back it up.
type SharedDirectory struct {
	Name       string
	Path       string
	ReadOnly   bool          `json:",omitempty"`
	Namespaces NamespaceList `json:",omitempty"` // whose jobs may mount it
	// Unavailable is set while the directory is unmounted, missing or unsafe. The attribute volume.trouble says why.
	Unavailable bool `json:",omitempty"`
}

// WriteLock says that a single writer may be writing to a shared directory. No other is placed until the node confirms
// that it has stopped, or a user states that the machine is off. A lock outlives its job and its node.
type WriteLock struct {
	Directory string
	// Allocation and Job are empty if rebuilt servers have yet to hear from the node, which may run any writer.
	Allocation ID     `json:",omitempty"`
	Job        string `json:",omitempty"`
	NodeID     string
	NodeName   string
	Machine    string // see Node.Machine
	// Late is set if the instance already wrote to the directory before it was shared. Several may have done so.
	Late bool `json:",omitempty"`
}

// SharedDirectory returns the shared directory with the given name, or nil if the node's configuration has none.
func (n *Node) SharedDirectory(name string) *SharedDirectory {
	i := slices.IndexFunc(n.SharedDirectories, func(d SharedDirectory) bool { return d.Name == name })
	if i < 0 {
		return nil
	}
	return &n.SharedDirectories[i]
}

// LacksSharedDirectory returns why the node can't give the job one of its Task.SharedMounts, or "" if it can.
func (n *Node) LacksSharedDirectory(j *Job, r *VolumeRequest) Reason {
	d := n.SharedDirectory(r.Source)
	switch {
	case d == nil:
		return reason.SharedMissing.New(r.Source)
	case !d.Namespaces.Allows(j.Namespace()) || j.NoHost:
		return reason.SharedDenied.New(r.Source)
	case d.Unavailable:
		return reason.SharedUnmounted.New(r.Source)
	case d.ReadOnly && !r.Reads():
		return reason.SharedReadOnly.New(r.Source)
	}
	return ""
}

// Mounts returns all of the task's volume blocks, sorted by name. The result must not be modified.
func (t *Task) Mounts() []VolumeRequest {
	if len(t.SharedMounts) == 0 {
		return t.Volumes
	}
	all := slices.Concat(t.Volumes, t.SharedMounts)
	slices.SortStableFunc(all, func(a, b VolumeRequest) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// LockedDirectories returns the shared directories for which an instance of the task needs the WriteLock.
func (t *Task) LockedDirectories() (names []string) {
	for _, r := range t.SharedMounts {
		if r.Access == AccessSingleWriter && !slices.Contains(names, r.Source) {
			names = append(names, r.Source)
		}
	}
	return names
}

func (j *Job) validateWriters() error {
	for _, t := range j.Tasks {
		count := t.Count
		if t.Scale != nil {
			_, count = t.Scale.Bounds()
		}
		if err := j.checkOneWriter(t, count); err != nil {
			return inBlock(fmt.Sprintf("task %q", t.Name), errorAt("", "%w", err))
		}
		for _, r := range t.SharedMounts {
			if err := r.validateShared(); err != nil {
				return inBlock(fmt.Sprintf("task %q", t.Name), inBlock(fmt.Sprintf("volume %q", r.Name), err))
			}
		}
	}
	return nil
}

func (j *Job) validateWriterPerTask(t *Task) error {
	perTask := func(r VolumeRequest) bool { return r.Access == AccessWriterPerTask }
	if !j.Together && !j.IsCompose() && slices.ContainsFunc(t.Volumes, perTask) {
		return errorAt("", "access = %q needs a job with together = true", AccessWriterPerTask)
	}
	return nil
}

func (r *VolumeRequest) validateShared() error {
	switch {
	case r.Backup != nil:
		return errorAt("backup", "%s is a shared directory, which Cube doesn't back up: remove the backup block, and back it up on its file server", r.Source)
	case r.Seed != nil || r.Subpath != "":
		return errorAt("", "%s is a shared directory, so it can't have a seed or a subpath", r.Source)
	case r.Access == AccessWriterPerTask:
		return errorAt("access", `%s is a shared directory, where Cube can't keep the instances of several tasks apart: mount it read-only in all but one, or say multi-writer (in a Compose file, x-cube: {multi_writer: [%s]})`, r.Source, r.Destination)
	case r.Replicated:
		return errorAt("replicated", "%s is a shared directory, so all instances see the same files: remove replicated",
			r.Source)
	}
	return nil
}

// checkOneWriter refuses a count at which instances would wait for a WriteLock forever. Batch instances take turns.
func (j *Job) checkOneWriter(t *Task, count int) error {
	several := j.Type.EveryNode() || (j.Type == JobService && count > 1)
	if locked := t.LockedDirectories(); several && len(locked) > 0 {
		return Errorf(CodeInvalid, `several instances would write to shared directory %s, which corrupts a database. If the program is made for that, set access = "multi-writer" in the volume block`, locked[0])
	}
	return nil
}
