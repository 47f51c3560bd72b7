package api

import "slices"

// DataImage is the image that has last worked on a task's data.
type DataImage struct {
	Image   string
	Version uint64 // of the job, when the task first became healthy with the image
}

// Downgrade is a database that an earlier version would take off the image that has worked on its data.
type Downgrade struct {
	Earlier *Task
	Current *Task  // nil if the job no longer has it; it may have another name
	Image   string // see DataImage
}

// Downgrades returns the downgrades that a revert from j to an earlier version would cause.
func (j *Job) Downgrades(earlier *Job) (found []Downgrade) {
	for _, t := range earlier.Tasks {
		now := j.successorOf(earlier, t)
		name := t.Name
		if now != nil {
			name = now.Name
		}
		isDatabase := j.IsDatabase(name) || earlier.IsDatabase(t.Name)
		if now != nil { // Today's file can correct what an earlier version was taken for.
			isDatabase = now.isDatabase(isDatabase)
		}
		if !isDatabase || !t.KeepsData() {
			continue
		}
		if now != nil && SameImage(now.Image, t.Image) {
			continue
		}
		if had, ran := j.DataImages[name]; ran && !SameImage(had.Image, t.Image) {
			found = append(found, Downgrade{Earlier: t, Current: now, Image: had.Image})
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
