package jobs

import (
	"cmp"
	"context"
	"slices"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
)

// volumeProblems returns the worst problems with a job's volumes and their backups. A run of a periodic job has none,
// because its volumes belong to its parent.
func (s *Service) volumeProblems(ctx context.Context, snapshot *fsm.Snapshot, j *api.Job) []api.Problem {
	var written []string
	var bindings []api.VolumeBinding
	for _, t := range j.Tasks {
		written = append(written, j.BoundVolumes(t)...)
	}
	for b := range snapshot.VolumeBindings(j.Name, "") {
		if j.Needs(b) {
			written = append(written, b.Volume)
		}
		if slot := j.ForSlot(b.Slot); slot.BacksUp(b.Volume) || snapshot.BacksUpByDefault(slot, b.Volume) {
			bindings = append(bindings, b)
		}
	}
	if len(written) == 0 || j.Parent != "" {
		return nil
	}
	p := api.PermissionsFrom(ctx)
	own := func(v *api.NodeVolume) bool {
		return slices.Contains(written, v.Name) && v.Namespaces.Allows(j.Namespace())
	}
	all := append(view.CopyProblems(p, snapshot, own), view.BackupProblems(p, snapshot, bindings, s.replica.Time())...)
	slices.SortStableFunc(all, func(a, b api.Problem) int { return cmp.Compare(a.Severity, b.Severity) })
	return all[:min(len(all), api.MaxProblems)]
}
