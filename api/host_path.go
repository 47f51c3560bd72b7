package api

import (
	"path"
	"slices"
	"strings"
)

// HostPath is an entry of a container's host_paths.
type HostPath struct {
	Source      string // on the node
	Destination string // in the container
}

// HostBinding keeps a slot on the node where it has written to a host path, because another node has other files there.
// Like a VolumeBinding, it outlives its job. It ends when a user releases the path or removes the node.
type HostBinding struct {
	Job              string // see Job.VolumeOwner
	Task             string
	Slot             uint32
	Source           string // see HostPath
	NodeID, NodeName string
	Machine          string // see Node.Machine
	VolumeUse
}

// AsVolume returns the binding for code that treats volumes and host paths alike.
func (b *HostBinding) AsVolume() VolumeBinding {
	return VolumeBinding{Job: b.Job, Task: b.Task, Slot: b.Slot, Use: b.VolumeUse, Volume: b.Source,
		Label:  VolumeLabel{Kind: VolumeHostPath, Owner: b.Job, Source: b.Source},
		NodeID: b.NodeID, NodeName: b.NodeName}
}

// Instance returns the name of the slot, such as db[0].
func (b *HostBinding) Instance() string { return InstanceName(b.Job, b.Task, b.Slot) }

// WrittenHostPaths returns the host paths that the task's containers can write to, each source once. It leaves out
// system paths such as /proc, which hold no data on any machine. For the other paths, see Node.KeepsFilesAt.
func (t *Task) WrittenHostPaths() (paths []HostPath) {
	add := func(config map[string]any) {
		entries, _ := OptionStrings(config["host_paths"])
		for _, entry := range entries {
			source, rest, _ := strings.Cut(entry, ":")
			destination, options, _ := strings.Cut(rest, ":")
			source = path.Clean(source)
			known := slices.ContainsFunc(paths, func(p HostPath) bool { return p.Source == source })
			if known {
				continue
			}
			readOnly := slices.Contains(strings.Split(options, ","), "ro")
			if !readOnly && mayHaveData(source) {
				paths = append(paths, HostPath{source, path.Clean(destination)})
			}
		}
	}
	add(t.Config)
	for i := range t.Parts {
		add(t.Parts[i].Config)
	}
	return paths
}

func mayHaveData(hostPath string) bool {
	system := []string{"/dev", "/proc", "/run", "/sys", "/var/run", "/etc/localtime", "/etc/timezone"}
	if PathWithin(hostPath, "/run/media") { // Removable disks are mounted here.
		return true
	}
	return !slices.ContainsFunc(system, func(dir string) bool { return PathWithin(hostPath, dir) })
}

// PathWithin reports whether the clean path p is dir or lies below it.
func PathWithin(p, dir string) bool { return p == dir || strings.HasPrefix(p, dir+"/") }

// KeepsFilesAt reports whether what a program writes to a host path may stay on this node, and only there.
func (n *Node) KeepsFilesAt(hostPath string) bool {
	shared := func(d SharedDirectory) bool { return PathWithin(hostPath, d.Path) }
	return !slices.Contains(n.SpecialFiles, hostPath) && !slices.ContainsFunc(n.SharedDirectories, shared)
}

// BoundHostPaths is like BoundVolumes for host paths. If n is not nil, it only returns those that bind a slot to n.
func (j *Job) BoundHostPaths(t *Task, n *Node) []HostPath {
	if !j.usesBindings() {
		return nil
	}
	noData := func(p HostPath) bool { return n != nil && !n.KeepsFilesAt(p.Source) }
	return slices.DeleteFunc(t.WrittenHostPaths(), noData)
}

// NewHostBindings returns the bindings for a new instance of the task, without the node's fields. Each binding only
// applies on a node that keeps files at its path; see Node.KeepsFilesAt.
func (j *Job) NewHostBindings(t *Task, slot uint32) (all []HostBinding) {
	for _, p := range j.BoundHostPaths(t, nil) {
		all = append(all, HostBinding{Job: j.VolumeOwner(), Task: t.Name, Slot: slot, Source: p.Source,
			VolumeUse: VolumeUse{Mounts: t.UseOf(p.Source).Mounts, File: j.File, Set: j.Set,
				Repository: j.Repository}})
	}
	return all
}

// HostBindingsOf selects a task's bindings from those of one slot number. Like BindingOf, it follows a renamed task.
func (j *Job) HostBindingsOf(t *Task, candidates []HostBinding) (own []HostBinding) {
	for _, p := range j.BoundHostPaths(t, nil) {
		i := slices.IndexFunc(candidates, func(b HostBinding) bool { return b.Source == p.Source && b.Task == t.Name })
		if i < 0 {
			i = slices.IndexFunc(candidates, func(b HostBinding) bool {
				if b.Source != p.Source {
					return false
				}
				writer := j.Task(b.Task)
				return writer == nil || len(writer.UseOf(b.Source).Mounts) == 0
			})
		}
		if i >= 0 {
			own = append(own, candidates[i])
		}
	}
	return own
}
