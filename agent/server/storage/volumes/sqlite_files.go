package volumes

import (
	"context"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
)

// maxAskedHosts is how many nodes are asked about a host path. Each may take a moment.
const maxAskedHosts = 9

// CheckSQLiteFiles refuses to mount a SQLite database as a single writable file, if it is in a volume or on a host.
// A node that doesn't answer holds up nothing. For the files that would fill a volume, the command line does the same.
func (s *Service) CheckSQLiteFiles(ctx context.Context, jobs []*api.Job) (warnings []api.Problem, _ error) {
	ctx, cancel := context.WithTimeout(ctx, registerWait)
	defer cancel()
	for _, j := range jobs {
		for _, r := range j.WritableMounts() {
			if r.MountedPath() != "" && s.holdsSQLite(ctx, j, r) {
				return nil, wording.SQLiteFile(r, r.MountedPath(), true)
			}
		}
		for _, t := range j.Tasks {
			for _, p := range t.WrittenHostPaths() {
				if s.hostHasSQLite(ctx, j, p.Source) {
					return nil, wording.SQLiteHostFile(p)
				}
				warnings = append(warnings, wording.MaybeSQLiteFile(j.Name, p.Source)...)
			}
		}
	}
	return warnings, nil
}

func (s *Service) holdsSQLite(ctx context.Context, j *api.Job, r api.VolumeRequest) bool {
	for _, n := range s.copiesOf(j, r) {
		look := model.VolumeChange{Step: model.VolumeLook, Name: n.volume, Subpath: r.MountedPath()}
		if s.findsSQLite(ctx, n.ID, look) {
			return true
		}
	}
	return false
}

func (s *Service) hostHasSQLite(ctx context.Context, j *api.Job, path string) bool {
	snapshot := s.replica.Snapshot()
	var nodes []string
	for _, b := range snapshot.AllHostBindings() {
		if b.Job == j.Name && b.Source == path {
			nodes = append(nodes, b.NodeID)
		}
	}
	if len(nodes) == 0 {
		for n := range snapshot.Nodes() {
			if s.dispatcher.Reaches(n) {
				nodes = append(nodes, n.ID)
			}
		}
	}
	return slices.ContainsFunc(nodes[:min(len(nodes), maxAskedHosts)], func(node string) bool {
		return s.findsSQLite(ctx, node, model.VolumeChange{Step: model.VolumeLookAtHost, Subpath: path})
	})
}

func (s *Service) findsSQLite(ctx context.Context, node string, look model.VolumeChange) bool {
	w, err := s.dispatcher.WorkerOf(node)
	if err != nil {
		return false
	}
	found, err := w.Volume(ctx, look)
	return err == nil && found.IsSQLite
}
