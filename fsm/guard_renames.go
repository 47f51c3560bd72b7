package fsm

import (
	"slices"

	"cube/api"
)

// This part of the guard keeps data with a job whose name changes.

// renames finds the data that a submitted job had under its former name.
func (c *comparison) renames(j *api.Job, submission *RegisterJobs) {
	c.renamedHostPaths(j, submission)
	for _, r := range c.before.newlyWritten(j) {
		for _, b := range c.before.copiesInNamespace(j) {
			if submission.cameFrom(j, b) && c.before.takesPlaceOf(j, r, b) {
				perNode := b.Label.Kind == api.VolumePerNode
				c.loseBinding(b, api.Loss{Kind: api.LossRenamed, Job: j.Name, PerNode: perNode})
			}
		}
	}
}

// copiesInNamespace returns guardedCopies for all owners in the namespace of j.
func (t *tables) copiesInNamespace(j *api.Job) (all []api.VolumeBinding) {
	seen := map[string]bool{}
	for _, v := range t.Volumes() {
		if !seen[v.Owner] && api.NamespaceOf(v.Owner) == j.Namespace() {
			seen[v.Owner] = true
			all = append(all, slices.Concat(t.guardedCopies(v.Owner)...)...)
		}
	}
	return all
}

func (t *tables) takesPlaceOf(j *api.Job, r *api.VolumeRequest, b api.VolumeBinding) bool {
	shared := r.Source == b.Volume && r.Access == api.AccessMultiWriter
	ownerUsesIt := b.Job == b.Label.Owner && !b.Use.Unused
	if !ownerUsesIt || shared {
		return false
	}
	if b.Label.Source == r.AsDeclared() {
		return true
	}
	// The source may have been renamed together with the job, so compare the mount paths. But many jobs mount /data.
	// The path therefore only counts if j is new, and the owner is still running or came from the same file.
	samePath := func(m api.VolumeMount) bool { return m.Path != "" && m.Path == r.Destination }
	isNew := t.currentJob(j.Name) == nil && len(t.volumes.bindingsOfJob(j.Name, r.Source)) == 0
	owner := t.currentJob(b.Job)
	sameFile := j.File != "" && j.File == b.Use.File
	ownerRuns := owner != nil && !owner.Stopped
	leavesNow := sameFile || ownerRuns
	return isNew && leavesNow && slices.ContainsFunc(b.Use.Mounts, samePath)
}

// handover checks that the new owner uses a volume as the previous owner did. If the new owner is stopped or doesn't
// exist, it is checked when it is submitted.
func (c *comparison) handover(h *HandOverVolume) {
	j := c.after.currentJob(h.To)
	if j == nil || j.Stopped {
		return
	}
	diff := comparison{before: c.after, after: c.after}
	diff.imageVolumes(nil, j)
	diff.mounts(nil, j)
	for _, l := range diff.Losses {
		if l.Kind != api.LossUnmounted && l.Data.Source == h.Source {
			c.Losses = append(c.Losses, l)
		}
	}
}
