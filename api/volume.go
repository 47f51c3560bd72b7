package api

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"
)

// NodeVolume is a directory on a node that instances can mount. Volumes with the same name on different nodes contain
// different data.
type NodeVolume struct {
	Name string
	Path string
	CopyRecord
	// State is set by the servers, from the volume's row. It is empty for a directory that no job has written to.
	State    CopyState     `json:",omitempty"`
	ReadOnly bool          `json:",omitempty"` // ReadOnly prevents all instances from writing to the volume.
	Made     *VolumeOrigin `json:",omitempty"` // who has created it; missing if the node's configuration defines it
	// Namespaces lists the namespaces whose jobs may use the volume.
	Namespaces NamespaceList `json:",omitempty"`
	// System is set for system paths, such as /proc and Docker's socket. Such volumes cannot be moved.
	System bool `json:",omitempty"`
	// Empty is set if the volume contained no files in the node's recent checks.
	Empty bool `json:",omitempty"`
	// Size is roughly how many bytes the volume takes on its disk. It is 0 if the volume is empty or was not measured.
	Size int64 `json:",omitempty"`
}

// VolumeOrigin records who created a volume, and when.
type VolumeOrigin struct {
	By string `json:",omitempty"` // "" if unknown
	At time.Time
}

// IsConfigured reports whether the node's configuration defines the volume. Otherwise, Cube has created it.
func (v NodeVolume) IsConfigured() bool { return v.Made == nil }

// Same reports whether two volumes are equal, ignoring their contents.
func (v NodeVolume) Same(o NodeVolume) bool {
	equal := v.Name == o.Name && v.Path == o.Path && v.ReadOnly == o.ReadOnly && v.System == o.System &&
		slices.Equal(v.Namespaces, o.Namespaces) && v.equal(o.CopyRecord)
	if v.IsConfigured() || o.IsConfigured() {
		return equal && v.IsConfigured() == o.IsConfigured()
	}
	return equal && v.Made.By == o.Made.By && v.Made.At.Equal(o.Made.At)
}

// VolumeRequest is a task's request to mount a volume or a shared directory. It runs only on nodes that have it.
type VolumeRequest struct {
	Name        string // required; name within the task
	Source      string // name of the volume on the node; defaults to Name
	Destination string `json:",omitempty"` // path in the container; not used by raw_exec
	Access      string // default: AccessSingleWriter
	Subpath     string `json:",omitempty"` // the file or directory within the volume that is mounted
	NoCopy      bool   `json:",omitempty"` // a new volume doesn't get the image's files
	Seed        *Seed  `json:",omitempty"`
	// Bound is set by the servers for a reader that can't wait for a writer. It creates the volume and stays with it.
	Bound bool `json:",omitempty"`
	// Replicated means that the program copies its data between its instances, so each may have a volume of its own.
	Replicated bool `json:",omitempty"`
	// PerInstance means that the instances need not see each other's files, so the task scales without consent.
	PerInstance bool                `json:",omitempty"`
	Backup      *VolumeBackupPolicy `json:",omitempty"`
	// NoBackup keeps the volume from getting backups. Without it and without Backup, see Job.BacksUpByDefault.
	NoBackup bool `json:",omitempty"`

	// The servers set these when they replace Source with the name of the volume that it stands for.
	Kind     VolumeKind `json:",omitempty"`
	Declared string     `json:",omitempty"` // the Source that was submitted
	Slot     uint32     `json:",omitempty"` // see Task.ForSlot
}

// Volume returns the volume with the given name, or nil if there is none.
func (n *Node) Volume(name string) *NodeVolume {
	i, found := slices.BinarySearchFunc(n.Volumes, name,
		func(v NodeVolume, name string) int { return cmp.Compare(v.Name, name) })
	if !found {
		return nil
	}
	return &n.Volumes[i]
}

func canonicalizeMounts(mounts []VolumeRequest) {
	slices.SortStableFunc(mounts, func(a, b VolumeRequest) int { return cmp.Compare(a.Name, b.Name) })
	for i := range mounts {
		v := &mounts[i]
		v.Source, v.Access = cmp.Or(v.Source, v.Name), cmp.Or(v.Access, AccessSingleWriter)
		v.Backup = v.Backup.canonical()
	}
}

// Values of VolumeRequest.Access. Any number of instances can read a volume.
const (
	AccessSingleWriter = "single-writer" // no other instance can write
	AccessMultiWriter  = "multi-writer"  // other instances with this mode can write as well
	AccessMultiReader  = "multi-reader"  // read-only access
	// AccessWriterPerTask lets other tasks write as well, but no other instance of the same task. It is for a
	// Compose project or a job that runs together. The volume's node keeps those instances apart.
	AccessWriterPerTask = "writer-per-task"
)

// AccessModes lists the access modes of a volume, with the default first.
func AccessModes() []string {
	return []string{AccessSingleWriter, AccessMultiWriter, AccessMultiReader}
}

// Reads reports whether the request is read-only.
func (r *VolumeRequest) Reads() bool { return r.Access == AccessMultiReader }

// OneWriter reports whether the files that an instance writes through this request must have no second writer
// of the same task.
func (r *VolumeRequest) OneWriter() bool {
	return r.Access == AccessSingleWriter || r.Access == AccessWriterPerTask
}

// Excludes reports whether an instance of t has a volume in a way that keeps the request from writing to it.
func (t *Task) Excludes(r VolumeRequest) bool {
	return !r.Reads() && slices.ContainsFunc(t.Mounts(), func(held VolumeRequest) bool {
		var users VolumeUsers
		users.Add(held.Access)
		return held.Source == r.Source && !users.Allows(r.Access)
	})
}

// SharesWrites reports whether j may write to a volume with the given access mode while another job writes to it with
// otherAccess. A Compose project and its scheduled services count as one job, so only they can share a volume with
// AccessWriterPerTask.
func (j *Job) SharesWrites(access string, other *Job, otherAccess string) bool {
	if cmp.Or(j.ProjectJob(), j.Name) == cmp.Or(other.ProjectJob(), other.Name) {
		return access != AccessSingleWriter && otherAccess != AccessSingleWriter
	}
	return access == AccessMultiWriter && otherAccess == AccessMultiWriter
}

func (r *VolumeRequest) sameSource(o VolumeRequest) bool { return r.Source == o.Source }

// VolumeClaims returns one of a task's requests for each volume: the first that writes, or else the first.
func VolumeClaims(requests []VolumeRequest) (claims []VolumeRequest) {
	for _, r := range requests {
		if i := slices.IndexFunc(claims, r.sameSource); i < 0 {
			claims = append(claims, r)
		} else if claims[i].Reads() && !r.Reads() {
			claims[i] = r
		}
	}
	return claims
}

// WrittenVolumes yields the job's requests for write access, with their tasks. j may be nil.
func (j *Job) WrittenVolumes() iter.Seq2[*Task, *VolumeRequest] {
	return func(yield func(*Task, *VolumeRequest) bool) {
		if j == nil {
			return
		}
		for _, t := range j.Tasks {
			for i := range t.Volumes {
				if !t.Volumes[i].Reads() && !yield(t, &t.Volumes[i]) {
					return
				}
			}
		}
	}
}

// Uses reports whether the task mounts the volume. t may be nil.
func (t *Task) Uses(volume string) bool {
	return t != nil && slices.ContainsFunc(t.Volumes, func(r VolumeRequest) bool { return r.Source == volume })
}

// Uses reports whether any of the job's tasks mounts the volume.
func (j *Job) Uses(volume string) bool {
	return slices.ContainsFunc(j.Tasks, func(t *Task) bool { return t.Uses(volume) })
}

// Writes reports whether the task has write access to the volume.
func (t *Task) Writes(volume string) bool {
	return slices.ContainsFunc(t.Volumes, func(r VolumeRequest) bool { return r.Source == volume && !r.Reads() })
}

// LinkedVolumes returns the job's own volumes that must be on one node with the given one, because a task mounts both,
// or because of a chain of such tasks. The first element is the volume itself.
func (j *Job) LinkedVolumes(volume string) []string {
	linked := []string{volume}
	for i := 0; i < len(linked); i++ {
		for _, t := range j.Tasks {
			if !t.Uses(linked[i]) {
				continue
			}
			for _, r := range t.Volumes {
				if r.Kind == VolumeOwn && !slices.Contains(linked, r.Source) {
					linked = append(linked, r.Source)
				}
			}
		}
	}
	return linked
}

// VolumeUsers counts the instances that are using a volume.
type VolumeUsers struct {
	Readers, Writers int
	Single           bool // set if a writer requires exclusive access
}

// Add records an instance that uses the given access mode.
func (h *VolumeUsers) Add(access string) {
	if access == AccessMultiReader {
		h.Readers++
		return
	}
	h.Writers++
	h.Single = h.Single || access == AccessSingleWriter
}

// Allows reports whether another instance can use the volume with the given access mode.
func (h VolumeUsers) Allows(access string) bool {
	switch access {
	case AccessMultiReader:
		return true
	case AccessMultiWriter, AccessWriterPerTask:
		return !h.Single
	}
	return h.Writers == 0
}

// String describes the current use of the volume, such as "1 writer" or "2 writers and 3 readers".
func (h VolumeUsers) String() string {
	count := func(n int, what string) string {
		if n != 1 {
			what += "s"
		}
		return fmt.Sprintf("%d %s", n, what)
	}
	switch {
	case h.Readers == 0 && h.Writers == 0:
		return "nobody"
	case h.Readers == 0:
		return count(h.Writers, "writer")
	case h.Writers == 0:
		return count(h.Readers, "reader")
	}
	return count(h.Writers, "writer") + " and " + count(h.Readers, "reader")
}

// AttributeMissingVolumes is the node attribute that lists the unavailable volumes of the node's configuration,
// separated by spaces.
const AttributeMissingVolumes = "volume.missing"

// AttrRestic is the node attribute with the path of the restic program, if that is installed.
const AttrRestic = "volume.restic"

// Own reports whether the volume is one that Cube has named for the request's job.
func (r *VolumeRequest) Own() bool { return r.Kind == VolumeOwn || r.Kind == VolumePerNode }

// CreatesIfMissing reports whether a node that lacks the volume creates it when the instance starts.
func (r *VolumeRequest) CreatesIfMissing() bool {
	if !r.Own() {
		return false
	}
	return !r.Reads() || r.Bound
}

// AsDeclared returns the source as the task file has it.
func (r *VolumeRequest) AsDeclared() string { return cmp.Or(r.Declared, r.Source) }

// Label returns the label of a volume that is made for this request of j.
func (r *VolumeRequest) Label(j *Job) VolumeLabel {
	return VolumeLabel{Kind: r.Kind, Owner: j.VolumeOwner(), Source: r.AsDeclared(), Slot: r.Slot}
}

// ForEachSlot reports whether each instance gets a volume of its own.
func (r VolumeRequest) ForEachSlot() bool {
	return r.Kind == VolumeOwn && r.Access == AccessSingleWriter && r.Slot == 0
}

// ForSlot returns the task with the names of the volumes that one of its instances uses. The stored task has those of
// the first instance. The result is t itself if there is no difference. t may be nil.
func (t *Task) ForSlot(slot uint32) *Task {
	if slot == 0 || t == nil {
		return t
	}
	if !slices.ContainsFunc(t.Volumes, VolumeRequest.ForEachSlot) {
		return t
	}
	own := *t
	own.Volumes = slices.Clone(t.Volumes)
	for i, r := range t.Volumes {
		if slices.ContainsFunc(t.Volumes, func(o VolumeRequest) bool { return r.sameSource(o) && o.ForEachSlot() }) {
			own.Volumes[i].Source = slotVolume(r.Source, slot)
			own.Volumes[i].Slot = slot
		}
	}
	return &own
}

// ForSlot applies Task.ForSlot to all tasks. j may be nil.
func (j *Job) ForSlot(slot uint32) *Job {
	if slot == 0 || j == nil {
		return j
	}
	if !slices.ContainsFunc(j.Tasks, func(t *Task) bool { return t.ForSlot(slot) != t }) {
		return j
	}
	own := *j
	own.Tasks = nil
	for _, t := range j.Tasks {
		own.Tasks = append(own.Tasks, t.ForSlot(slot))
	}
	return &own
}

// NewVolume announces a volume that a task will get.
type NewVolume struct {
	Name        string
	Task        string // "" if several tasks share it
	PerInstance bool   `json:",omitempty"`
	Seed        string `json:",omitempty"` // the local path that fills it
	InTrash     bool   `json:",omitempty"` // a node's trash has an earlier volume of that name
}

func (v NewVolume) String() string {
	user := cmp.Or(v.Task, "the tasks that share it")
	if v.Seed != "" {
		return fmt.Sprintf("Cube will create volume %s for %s from %s", v.Name, user, v.Seed)
	}
	if v.InTrash {
		return fmt.Sprintf("Cube will create an empty volume %s for %s. Its earlier data is in the trash: to bring that back, run 'cube volume recover %[1]s'", v.Name, user)
	}
	if v.PerInstance {
		return fmt.Sprintf("Cube will create an empty volume %s for each new instance of %s", v.Name, user)
	}
	return fmt.Sprintf("Cube will create an empty volume %s for %s", v.Name, user)
}
