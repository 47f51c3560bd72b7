package jobs

import (
	"cmp"
	"context"
	"slices"

	"cube/agent/server/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/model"
)

// volumeProblems returns the worst problems with a job's volumes and their backups. A run of a periodic job has none,
// because its volumes belong to its parent.
func (s *Service) volumeProblems(ctx context.Context, snapshot *fsm.Snapshot, j *api.Job) []api.Problem {
	var written []string
	var bindings []api.VolumeBinding
	for _, t := range j.Tasks {
		written = append(written, j.BoundVolumes(t)...)
		for _, r := range t.Volumes {
			if r.Backup != nil {
				bindings = slices.AppendSeq(bindings, snapshot.VolumeBindings(j.Name, r.Source))
			}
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

func (s *Service) worstDataProblem(ctx context.Context, snapshot *fsm.Snapshot, j *api.Job) *api.Problem {
	all := s.volumeProblems(ctx, snapshot, j)
	// A list can't afford to read every instance. It is the owners of a volume who believe that their data is safe.
	if slices.ContainsFunc(j.Tasks, func(t *api.Task) bool { return len(t.Volumes) > 0 }) {
		all = withImageDataProblem(all, snapshot, j.Name)
	}
	if len(all) > 0 {
		return &all[0]
	}
	return nil
}

// withImageDataProblem adds a problem if an instance has written to a VOLUME of its image, which no backup covers.
// That usually means that a database's volume is missing, or mounted in the wrong place.
func withImageDataProblem(problems []api.Problem, snapshot *fsm.Snapshot, job string) []api.Problem {
	for row := range snapshot.JobRows(job) {
		if row.ImageVolumes == model.ImageVolumesWritten && row.Wanted() && len(problems) < api.MaxProblems {
			return append(problems, wording.ImageDataProblem(job, api.InstanceName(job, row.Task, row.Slot)))
		}
	}
	return problems
}
