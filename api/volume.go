package api

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// NodeVolume is a directory on a node that instances can mount. Volumes with the same name on different nodes contain
// different data, unless they are shared.
type NodeVolume struct {
	Name     string
	Path     string
	ReadOnly bool `json:",omitempty"` // ReadOnly prevents all instances from writing to the volume.
	// Shared means that the data is the same on all nodes that mark the volume as shared, as with an NFS mount.
	Shared bool `json:",omitempty"`
	// SingleWriter allows only one instance to write at a time, regardless of what the tasks request.
	SingleWriter bool          `json:",omitempty"`
	Made         *VolumeOrigin `json:",omitempty"` // nil if the volume is defined in the node's configuration
	// Namespaces lists the namespaces whose jobs may use the volume.
	Namespaces NamespaceList `json:",omitempty"`
	// System is set for parts of the operating system, such as /proc and Docker's socket. They cannot be moved.
	System bool `json:",omitempty"`
	// Empty means that the node has seen no files in the volume recently. It is never set for a shared volume.
	Empty bool `json:",omitempty"`
}

// VolumeOrigin records who created a volume, and when.
type VolumeOrigin struct {
	By string `json:",omitempty"` // "" if unknown
	At time.Time
}

// Same reports whether two volumes are equal, ignoring whether they are empty.
func (v NodeVolume) Same(o NodeVolume) bool {
	equal := v.Name == o.Name && v.Path == o.Path && v.ReadOnly == o.ReadOnly && v.SingleWriter == o.SingleWriter &&
		v.Shared == o.Shared && v.System == o.System && slices.Equal(v.Namespaces, o.Namespaces)
	if v.Made == nil || o.Made == nil {
		return equal && v.Made == o.Made
	}
	return equal && v.Made.By == o.Made.By && v.Made.At.Equal(o.Made.At)
}

// Created returns when the volume was created, or the zero time if it is defined in the node's configuration.
func (v *NodeVolume) Created() time.Time {
	if v.Made == nil {
		return time.Time{}
	}
	return v.Made.At
}

// Access returns the most permissive access mode that tasks can request for the volume.
func (v *NodeVolume) Access() string {
	switch {
	case v.ReadOnly:
		return AccessMultiReader
	case v.SingleWriter:
		return AccessSingleWriter
	}
	return AccessMultiWriter
}

// VolumeRequest is a task's request to mount a volume. The task's instances run only on nodes that have the volume.
type VolumeRequest struct {
	Name        string // name within the task
	Source      string // name of the volume on the node; defaults to Name
	Destination string `json:",omitempty"` // path in the container; not used by raw_exec
	Access      string // default: AccessSingleWriter
}

// Access modes. Any number of instances can read a volume.
const (
	AccessSingleWriter = "single-writer" // no other instance can write
	AccessMultiWriter  = "multi-writer"  // other instances with this mode can write as well
	AccessMultiReader  = "multi-reader"  // read-only access
)

// AccessModes lists the access modes, with the default first.
func AccessModes() []string {
	return []string{AccessSingleWriter, AccessMultiWriter, AccessMultiReader}
}

// Reads reports whether the request is read-only.
func (r *VolumeRequest) Reads() bool { return r.Access == AccessMultiReader }

// Limits on the number of volumes.
const (
	MaxTaskVolumes = 16  // per task
	MaxNodeVolumes = 256 // per node
)

// Volume returns the volume with the given name, or nil if there is none.
func (n *Node) Volume(name string) *NodeVolume {
	i, found := slices.BinarySearchFunc(n.Volumes, name,
		func(v NodeVolume, name string) int { return cmp.Compare(v.Name, name) })
	if !found {
		return nil
	}
	return &n.Volumes[i]
}

// LacksVolume returns a reason if the node does not have the volume or does not allow the job or the access
// mode. It ignores whether the volume is in use.
func (n *Node) LacksVolume(j *Job, r *VolumeRequest) Reason {
	switch v := n.Volume(r.Source); {
	case slices.Contains(n.MovingVolumes, r.Source):
		return NewReason(ReasonVolumeMoving, r.Source)
	case v == nil:
		return NewReason(ReasonVolumeMissing, r.Source)
	case !v.Namespaces.Allows(j.Namespace()):
		return NewReason(ReasonVolumeDenied, r.Source, j.Namespace())
	case v.Made == nil && j.NoHostVolumes:
		return NewReason(ReasonVolumeOnHost, r.Source)
	case v.ReadOnly && !r.Reads():
		return NewReason(ReasonVolumeReadOnly, r.Source)
	case v.SingleWriter && r.Access == AccessMultiWriter:
		return NewReason(ReasonVolumeOneWriter, r.Source)
	}
	return ""
}

// CheckVolumes validates the volumes reported by a node, which must be sorted by name. CheckVolumes runs when log
// entries are applied, so bump the rules version if you change what it accepts.
func CheckVolumes(volumes []NodeVolume) error {
	if len(volumes) > MaxNodeVolumes {
		return Errorf(CodeInvalid, "at most %d volumes are allowed, got %d", MaxNodeVolumes, len(volumes))
	}
	for i, v := range volumes {
		if err := CheckName(v.Name); err != nil {
			return Errorf(CodeInvalid, "volume name %.80q %w", v.Name, err)
		}
		if err := v.Namespaces.Check(); err != nil {
			return Errorf(CodeInvalid, "volume %q: %w", v.Name, err)
		}
		if err := checkDirectory(v.Path); err != nil && !(v.System && v.Path == "/") {
			return Errorf(CodeInvalid, "volume %q: path %.80q %w", v.Name, v.Path, err)
		}
		if i > 0 && cmp.Compare(volumes[i-1].Name, v.Name) >= 0 {
			return Errorf(CodeInvalid, "volumes must be sorted and unique, got %q out of order", v.Name)
		}
	}
	return nil
}

// checkDirectory checks that text is a clean absolute path and contains no characters that container engines treat as
// separators. Callers should prefix the error with the path.
func checkDirectory(text string) error {
	switch {
	case !strings.HasPrefix(text, "/") || path.Clean(text) != text:
		return fmt.Errorf("must be a clean absolute path, such as /srv/data")
	case text == "/":
		return fmt.Errorf("must not be the root directory")
	case len(text) > maxText || strings.ContainsAny(text, ":,") || !printable(text):
		return fmt.Errorf("must be at most %d bytes of printable text without colons or commas", maxText)
	}
	return nil
}

func (t *Task) canonicalizeVolumes() {
	slices.SortFunc(t.Volumes, func(a, b VolumeRequest) int { return cmp.Compare(a.Name, b.Name) })
	for i := range t.Volumes {
		v := &t.Volumes[i]
		v.Source, v.Access = cmp.Or(v.Source, v.Name), cmp.Or(v.Access, AccessSingleWriter)
	}
}

func (t *Task) validateVolumes() error {
	if len(t.Volumes) > MaxTaskVolumes {
		return tooMany("", "volumes", MaxTaskVolumes, len(t.Volumes))
	}
	for i := range t.Volumes {
		v := &t.Volumes[i]
		block := fmt.Sprintf("volume %q", v.Name)
		if err := CheckName(v.Name); err != nil {
			return errorAt(block, "volume name %.80q %w", v.Name, err)
		}
		if err := v.validate(t.Driver); err != nil {
			return in(block, err)
		}
		if t.Update.Order == OrderStartFirst && v.Access == AccessSingleWriter {
			return in("update",
				errorAt("order", "order = %q is not allowed with the single-writer volume %q, "+
					"because both instances would write to it: use %q, or access = %q",
					OrderStartFirst, v.Name, OrderStopFirst, AccessMultiWriter))
		}
		if t.Update.Canary > 0 && v.Access == AccessSingleWriter {
			return in("update", errorAt("canary", "canary is not allowed with the single-writer volume %q, "+
				"because the canary and the old instance would both write to it", v.Name))
		}
		for _, o := range t.Volumes[:i] {
			switch {
			case o.Name == v.Name:
				return errorAt(block, "volume %q is defined twice", v.Name)
			case o.Source == v.Source:
				return in(block, errorAt("source", "source %q is already used by volume %q", v.Source, o.Name))
			case o.Destination == v.Destination && v.Destination != "":
				return in(block, errorAt("destination", "destination %.80q is already used by volume %q", v.Destination,
					o.Name))
			}
		}
	}
	return nil
}

func (r *VolumeRequest) validate(driver string) error {
	if err := CheckName(r.Source); err != nil {
		return errorAt("source", "source %.80q %w", r.Source, err)
	}
	if !slices.Contains(AccessModes(), r.Access) {
		return notOneOf("access", r.Access, AccessModes()...)
	}
	hostFiles := TraitsOf(driver).HostFiles
	switch {
	case hostFiles && r.Destination != "":
		return errorAt("destination",
			"destination is not supported by the %s driver: read the path from CUBE_VOLUME_%s",
			driver, VolumeKey(r.Name))
	case hostFiles:
		return nil
	case r.Destination == "":
		return errorAt("destination", "destination is required: specify a path in the container, such as /var/lib/data")
	}
	return checkDestination(r.Destination)
}

// checkDestination checks the path of a directory inside a container.
func checkDestination(path string) error {
	if err := checkDirectory(path); err != nil {
		return errorAt("destination", "destination %.80q %w", path, err)
	}
	for _, kernel := range []string{"/proc", "/sys", "/dev"} {
		if path == kernel || strings.HasPrefix(path, kernel+"/") {
			return errorAt("destination", "destination must not be under %s, got %.80q", kernel, path)
		}
	}
	return nil
}

// VolumeKey converts a volume name to the NAME part of its CUBE_VOLUME_NAME variable.
func VolumeKey(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "-", "_")) }
