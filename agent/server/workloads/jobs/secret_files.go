package jobs

import (
	"cmp"
	"fmt"
	"slices"

	"cube/agent/server/core/keyring"
	"cube/api"
	"cube/api/wording"
)

// addSecretFiles gives each task the secret files of its pinned artifacts and seeds. Those that keep their current
// content also keep their secret files. The caller must be allowed to run the jobs.
func (s *Service) addSecretFiles(jobs []*api.Job, built []api.BuiltImage) error {
	for _, j := range jobs {
		current := s.replica.Snapshot().Job(j.Name)
		for _, t := range j.Tasks {
			t.SecretFiles = nil
			if err := s.addArtifactSecrets(j, current, t, built); err != nil {
				return err
			}
			if err := s.addSeedSecrets(j, current, t, built); err != nil {
				return err
			}
			slices.SortFunc(t.SecretFiles, func(a, b api.SecretFile) int { return cmp.Compare(a.Name, b.Name) })
			if err := t.CheckSecretFiles(); err != nil {
				return api.Errorf(api.CodeInvalid, "task %q: %w", t.Name, err)
			}
		}
	}
	return nil
}

func (s *Service) addArtifactSecrets(j, current *api.Job, t *api.Task, built []api.BuiltImage) error {
	for _, a := range t.Artifacts {
		if !a.KeepsModes() {
			continue
		}
		i := slices.IndexFunc(built, func(b api.BuiltImage) bool {
			return b.Job == j.Name && b.Task == t.Name && b.Artifact == a.Name
		})
		switch {
		case i >= 0:
			t.SecretFiles = append(t.SecretFiles, filesIn(built[i].SecretFiles, a.SecretPrefix())...)
		case current != nil && current.Task(t.Name) != nil:
			files, err := s.openSecretFiles(current, current.Task(t.Name), a.SecretPrefix(), nil)
			if err != nil {
				return err
			}
			t.SecretFiles = append(t.SecretFiles, files...)
		}
	}
	return nil
}

func (s *Service) addSeedSecrets(j, current *api.Job, t *api.Task, built []api.BuiltImage) (err error) {
	for _, r := range api.VolumeClaims(t.Volumes) {
		if !r.Seeded() {
			continue
		}
		var files []api.SecretFile
		for _, b := range built {
			if b.Job == j.Name {
				files = append(files, filesIn(b.SecretFiles, r.SecretPrefix())...)
			}
		}
		if current.SeedOf(r.Source).Digest == r.Seed.Digest {
			i := slices.IndexFunc(current.Tasks, func(old *api.Task) bool {
				return slices.ContainsFunc(old.Volumes, func(o api.VolumeRequest) bool { return o.Source == r.Source })
			})
			files, err = s.openSecretFiles(current, current.Tasks[i], r.SecretPrefix(), files)
			if err != nil {
				return err
			}
		}
		t.SecretFiles = append(t.SecretFiles, files...)
	}
	return nil
}

// openSecretFiles returns a stored task's files with the given prefix. It only decrypts them if some were not
// submitted, so that a submission can repair a job whose key is lost.
func (s *Service) openSecretFiles(j *api.Job, t *api.Task, prefix string,
	submitted []api.SecretFile) ([]api.SecretFile, error) {
	stored := filesIn(t.SecretFiles, prefix)
	submitted = slices.DeleteFunc(submitted, func(f api.SecretFile) bool { return len(filesIn(stored, f.Name)) == 0 })
	if len(submitted) == len(stored) {
		return submitted, nil
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, err
	}
	opened, err := keyring.OpenTask(key, j, t)
	return filesIn(opened.SecretFiles, prefix), err
}

func filesIn(files []api.SecretFile, prefix string) (found []api.SecretFile) {
	for _, f := range files {
		if _, ok := f.PathIn(prefix); ok {
			found = append(found, f)
		}
	}
	return found
}

// lostSecretFiles finds the secret files that an artifact no longer has. They are rarely committed, so the submitter
// may never have had them.
func lostSecretFiles(current, j *api.Job) (found []api.Problem) {
	for _, t := range j.Tasks {
		if current == nil || current.Task(t.Name) == nil {
			continue
		}
		for _, a := range t.Artifacts {
			for _, f := range current.Task(t.Name).SecretFiles {
				name, ok := f.PathIn(a.SecretPrefix())
				if !ok || name == "" {
					continue
				}
				if filesIn(t.SecretFiles, f.Name) == nil {
					found = append(found, wording.JobWarning(j.Name,
						fmt.Sprintf("task %q no longer gets the secret file %s from %s", t.Name, name, a.Source),
						"If the task needs it, run the job on the computer that has it."))
				}
			}
		}
	}
	return found
}
