package api

import (
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// ImageVolumePaths returns the VOLUMEs of an image's configuration, sorted. It leaves out those at which no task could
// mount anything, such as /sys/fs/cgroup, and stops once it has more than a task could declare.
func ImageVolumePaths(volumes map[string]struct{}) (paths []string) {
	for _, p := range sortedKeys(volumes) {
		if checkDestination(path.Clean(p)) == nil {
			paths = append(paths, path.Clean(p))
		}
	}
	slices.Sort(paths)
	paths = slices.Compact(paths)
	return paths[:min(len(paths), maxImageVolumes)]
}

const maxImageVolumes = 2*MaxTaskVolumes + 1

// UndeclaredVolumes returns the VOLUMEs that are neither the destination of a mount, nor that of a tmpfs or host path
// in a container's config. A mount at a parent directory doesn't count, because Docker would put an anonymous volume on
// top of it.
func UndeclaredVolumes(volumes, destinations []string, config map[string]any) []string {
	declared := mountPoints(destinations, config)
	return slices.DeleteFunc(slices.Clone(volumes), func(p string) bool { return slices.Contains(declared, p) })
}

// Undeclared is UndeclaredVolumes for the task's main container. For the others, see TaskPart.AsTask.
func (t *Task) Undeclared(volumes []string) []string {
	return UndeclaredVolumes(volumes, t.MountPoints(), nil)
}

// MountPoints returns all paths at which something is mounted in the task's main container.
func (t *Task) MountPoints() []string {
	var destinations []string
	for _, v := range t.Mounts() {
		destinations = append(destinations, v.Destination)
	}
	for _, d := range t.EphemeralDisks {
		destinations = append(destinations, d.Destination)
	}
	for _, a := range t.Artifacts {
		destinations = append(destinations, a.Path())
	}
	for _, f := range t.Templates {
		destinations = append(destinations, f.Destination)
	}
	return mountPoints(destinations, t.Config)
}

// mountPoints returns the destinations together with those in a container's config.
func mountPoints(destinations []string, config map[string]any) (all []string) {
	for _, destination := range destinations {
		all = append(all, path.Clean(destination))
	}
	add := func(option string, field int) {
		entries, _ := OptionStrings(config[option])
		for _, entry := range entries {
			if fields := strings.Split(entry, ":"); field < len(fields) {
				all = append(all, path.Clean(fields[field]))
			}
		}
	}
	add("tmpfs", 0)
	add("host_paths", 1)
	return all
}

// Container returns the task itself for "", and else its sidecar or hook as a task. It is nil if there is none, or if
// t is nil.
func (t *Task) Container(part string) *Task {
	if t == nil || part == "" {
		return t
	}
	if p := t.Part(part); p != nil {
		return p.AsTask(t)
	}
	return nil
}

// UnmountedIn returns the VOLUMEs of the task's image whose files last in the main container, but not in a sidecar or
// hook with the same image.
func (t *Task) UnmountedIn(p *TaskPart) []string {
	if p.ImageIn(t) != t.Image {
		return nil
	}
	return slices.DeleteFunc(p.AsTask(t).Undeclared(t.ImageVolumes), func(path string) bool {
		return !slices.ContainsFunc(t.LastingMounts(), func(r VolumeRequest) bool { return r.Destination == path })
	})
}

// ImageUsers returns the names of the containers whose images must be read; see Container. It leaves out sidecars and
// hooks that use the task's own image. See UnmountedIn for those.
func (t *Task) ImageUsers() []string {
	parts := []string{""}
	for _, p := range t.Parts {
		if p.ImageIn(t) != t.Image {
			parts = append(parts, p.Name)
		}
	}
	return parts
}

// Contains reports whether a path in the container lies below the mount.
func (r *VolumeRequest) Contains(p string) bool {
	return r.Destination != "" && strings.HasPrefix(p, r.Destination+"/")
}

// NestsWith reports whether the mount is a writable directory above or below a path in the container.
func (r *VolumeRequest) NestsWith(p string) bool {
	singleFile := r.Seed != nil && r.Seed.File != ""
	if r.Reads() || singleFile {
		return false
	}
	return r.Contains(p) || strings.HasPrefix(r.Destination, p+"/")
}

// LastingMounts is Mounts together with the main container's written host paths. Those have no Name.
func (t *Task) LastingMounts() []VolumeRequest {
	withoutParts := &Task{Config: t.Config}
	return slices.Concat(t.Mounts(), withoutParts.hostMounts())
}

func (t *Task) hostMounts() (mounts []VolumeRequest) {
	for _, p := range t.WrittenHostPaths() {
		mounts = append(mounts, VolumeRequest{Source: p.Source, Destination: p.Destination})
	}
	return mounts
}

// Misplaced returns the mount that may have been meant for one of ImageVolumes, or nil.
func (t *Task) Misplaced(volume string) *VolumeRequest {
	for _, r := range t.LastingMounts() {
		if r.NestsWith(volume) && !slices.Contains(t.ImageVolumes, r.Destination) {
			return &r
		}
	}
	return nil
}

var notInName = regexp.MustCompile(`[^a-z0-9]`)

// VolumeNameAt returns the name for a task's volume that only has a path, such as db-var-lib-mysql.
func VolumeNameAt(task, destination string) string {
	text := task + destination
	name := strings.Trim(notInName.ReplaceAllString(strings.ToLower(text), "-"), "-")
	hasNonASCII := len([]rune(text)) < len(text)
	if len(text) > MaxNameLength || hasNonASCII {
		// The name loses characters, so add a hash to keep it unique.
		const suffixLength = len("-01234567")
		return fmt.Sprintf("%.*s-%.4x", MaxNameLength-suffixLength, name, sha256.Sum256([]byte(text)))
	}
	return name
}
