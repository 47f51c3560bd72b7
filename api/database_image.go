package api

import (
	"cmp"
	"slices"
	"strings"
)

// DataImage is the image that has last worked on the data of a task, or of one of its sidecars.
type DataImage struct {
	Image   string
	Version uint64 // of the job, when the task first became healthy with the image
}

// ContainerName is the entry in Job.Databases and Job.DataImages for a task's sidecar, or with "" for the task itself.
func ContainerName(task, sidecar string) string { return strings.TrimSuffix(task+"/"+sidecar, "/") }

// DataContainers returns "" if the task keeps data, followed by the sidecars that write to it with their own image.
func (t *Task) DataContainers() (names []string) {
	if !t.KeepsData() {
		return nil
	}
	names = append(names, "")
	for _, p := range t.Parts {
		if p.Kind == KindSidecar && p.ImageIn(t) != t.Image && p.AsTask(t).KeepsData() {
			names = append(names, p.Name)
		}
	}
	return names
}

// LastDataChange returns the latest version in which another image has begun to work on a task's data, or 0.
func (j *Job) LastDataChange(t *Task) (version uint64) {
	for _, sidecar := range t.DataContainers() {
		version = max(version, j.DataImages[ContainerName(t.Name, sidecar)].Version)
	}
	return version
}

// Downgrade is a database that an earlier version would take off the image that has worked on its data.
type Downgrade struct {
	Earlier *Task
	Current *Task  // nil if the job no longer has it; it may have another name
	Sidecar string // "" if the database is the main container
	Image   string // see DataImage
}

// Downgrades returns the downgrades that a revert from j to an earlier version would cause.
func (j *Job) Downgrades(earlier *Job) (found []Downgrade) {
	for _, t := range earlier.Tasks {
		now := j.successorOf(earlier, t)
		for _, sidecar := range t.DataContainers() {
			name := ContainerName(cmp.Or(now, t).Name, sidecar)
			isDatabase := j.IsDatabase(name) || earlier.IsDatabase(ContainerName(t.Name, sidecar))
			if now != nil { // Today's file can correct what an earlier version was taken for.
				isDatabase = now.isDatabase(isDatabase)
			}
			image, is := t.Container(sidecar).Image, now.Container(sidecar)
			if !isDatabase || (is != nil && SameImage(is.Image, image)) {
				continue
			}
			if had, ran := j.DataImages[name]; ran && !SameImage(had.Image, image) {
				found = append(found, Downgrade{Earlier: t, Current: now, Sidecar: sidecar, Image: had.Image})
			}
		}
	}
	return found
}

// SameImage reports whether two references are known to stand for one image.
func SameImage(a, b string) bool { return imageCode(a) == imageCode(b) }

// successorOf returns the task of j that has the name of an earlier version's task, or else has taken over its data.
func (j *Job) successorOf(earlier *Job, t *Task) *Task {
	if same := j.Task(t.Name); same != nil {
		return same
	}
	written := func(source string) bool { return slices.Contains(t.WrittenSources(), source) }
	for _, o := range j.Tasks {
		if earlier.Task(o.Name) == nil && slices.ContainsFunc(o.WrittenSources(), written) {
			return o
		}
	}
	return nil
}

// DowngradeConsent is the Loss.Name for a LossDowngrade.
func DowngradeConsent(job string) string { return job + "/downgrade" }
