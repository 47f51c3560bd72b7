package volumebackup

import (
	"context"
	"path"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/internal/lib/model"
)

// findMissed returns the value of api.VolumeBackup.Missed for the next backup. ask is rpc.Worker.ImageData.
func (r *run) findMissed(ctx context.Context, from *source,
	ask func(context.Context, []api.ID) ([]model.ImageData, error)) (string, error) {
	own := where(r.backups, repository{r.store, r.status.Repository}.holds)
	switch {
	case from.dump(): // The program itself reads its data, wherever that is.
		return "", nil
	case from.row.ID == 0 && len(own) > 0: // Stopping the program has not moved its data into the volume.
		return own[0].Missed, nil
	case from.row.ImageVolumes == model.ImageVolumesNone:
		return "", nil
	}
	written, err := ask(ctx, []api.ID{from.row.ID})
	if err != nil {
		return "", failure("failed to find out where %s writes: %s", from.instance(), oneLine(err))
	}
	return missedPath(from.task, from.Volume, written), nil
}

// missedPath returns a VOLUME of the task's image whose data a backup of the volume lacks, or "". A sidecar's files
// don't count, nor do those in the usual places for logs and temporary files.
func missedPath(t *api.Task, volume string, written []model.ImageData) string {
	for _, d := range written {
		name := d.Path
		for _, r := range t.Volumes {
			if r.Source == volume { // If the user backs up /var/log, then logs are data.
				name = strings.TrimPrefix(name, path.Clean(r.Destination)+"/")
			}
		}
		if d.Part == "" && !slices.ContainsFunc(strings.Split(name, "/"), isScratch) {
			return brief.Text(model.SanitizeText(d.Path), 100)
		}
	}
	return ""
}

func isScratch(directory string) bool {
	return slices.Contains([]string{"cache", "log", "logs", "run", "temp", "tmp"}, directory)
}

func errMissed(m *manifest) error {
	return failure("the backup misses what %s writes to %s, a VOLUME of its image: add a volume block with destination = %[2]q, and back that up too", m.Instance, m.Missed)
}
