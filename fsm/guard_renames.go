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
		for _, b := range c.before.candidatesFor(j) {
			if submission.cameFrom(j, b) && c.before.takesPlaceOf(j, r, b) {
				c.hide(b, api.Loss{Kind: api.LossRenamed, Job: j.Name, PerNode: b.Label.Kind == api.VolumePerNode})
			}
		}
	}
}

// candidatesFor returns the bindings that j may have had. A job for every node only has any until it is purged.
func (t *tables) candidatesFor(j *api.Job) []api.VolumeBinding {
	all := t.AllVolumeBindings()
	if !j.Type.EveryNode() {
		return all
	}
	for _, row := range t.rowsIn(j.Namespace()) {
		for _, bound := range t.unboundCopies(row.current()) {
			if b := bound[0]; b.Label.Kind == api.VolumePerNode {
				b.Use.File, b.Use.Set = row.current().File, row.current().Set
				all = append(all, b)
			}
		}
	}
	return all
}

func (t *tables) takesPlaceOf(j *api.Job, r *api.VolumeRequest, b api.VolumeBinding) bool {
	shared := r.Source == b.Volume && r.Access == api.AccessMultiWriter
	if b.Job != b.Label.Owner || b.Use.Unused || shared {
		return false
	}
	samePath := func(m api.VolumeMount) bool { return m.Path != "" && m.Path == r.Destination }
	startsEmpty := len(t.volumes.ofJob(j.Name, r.Source)) == 0
	return b.Label.Source == r.AsDeclared() || (startsEmpty && slices.ContainsFunc(b.Use.Mounts, samePath))
}

// handover compares a job that is waiting for a volume with the former owner. Any other is compared when it is run.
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
