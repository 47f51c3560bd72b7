package volumes

import (
	"context"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
)

// CheckSQLiteFiles refuses to mount a SQLite database of an existing volume as a single writable file. A node that
// doesn't answer holds up nothing. For the files that would fill a volume, the command line does the same. Cube
// doesn't look into host paths, so they only get a warning.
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
				warnings = append(warnings, wording.MaybeSQLiteFile(j.Name, p.Source)...)
			}
		}
	}
	return warnings, nil
}

func (s *Service) holdsSQLite(ctx context.Context, j *api.Job, r api.VolumeRequest) bool {
	for _, n := range s.copiesOf(j, r) {
		w, err := s.dispatcher.WorkerOf(n.ID)
		if err != nil {
			continue
		}
		look := model.VolumeChange{Step: model.VolumeLook, Name: n.volume, Subpath: r.MountedPath()}
		found, err := w.Volume(ctx, look)
		if err == nil && found.IsSQLite {
			return true
		}
	}
	return false
}
