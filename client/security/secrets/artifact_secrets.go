package secrets

import (
	"context"
	"os"
	"path"
	"strconv"

	"cube/api"
	"cube/client/core/launch"
	"cube/client/driver"
)

// SecretFiles implements launch.Inputs.
func (s *source) SecretFiles(ctx context.Context, r *launch.Request) ([]api.SecretFile, error) {
	answer, err := s.awaitSecrets(ctx, r)
	if err != nil {
		return nil, err
	}
	return answer.Inputs[""].SecretFiles, nil
}

// mountSecretFiles mounts the secret files of the task's artifacts over the empty files that stand in for them.
func (s *source) mountSecretFiles(ctx context.Context, r *launch.Request, t *api.Task, out *rendered,
	cfg *driver.Config) error {
	if len(t.SecretFiles) == 0 || len(t.Artifacts) == 0 {
		return nil
	}
	files, err := s.SecretFiles(ctx, r)
	if err == nil && out.dir == nil {
		out.dir, err = s.openFiles(r, t, out.placement)
	}
	if err != nil {
		return err
	}
	for i, f := range files {
		for _, a := range t.Artifacts {
			name, ok := f.PathIn(a.SecretPrefix())
			if !ok {
				continue
			}
			content, err := f.Content()
			if err != nil {
				return launch.PermanentFailure(err)
			}
			stored := "/proc/" + strconv.Itoa(i) // No template can have this destination.
			mount := driver.Volume{Name: f.Name, Path: out.dir.Path(stored), Destination: path.Join(a.Path(), name),
				ReadOnly: true}
			file := api.Template{Destination: stored, Data: string(content), Mode: f.Mode}
			if err := out.writeForStart(file); err != nil {
				return err
			}
			cfg.Volumes = append(cfg.Volumes, mount)
			if f.Owner != "" && os.Geteuid() == 0 { // like the artifact's other files
				cfg.Files = append(cfg.Files,
					driver.File{Path: mount.Path, Destination: mount.Destination, Owner: f.Owner})
			}
		}
	}
	return nil
}
