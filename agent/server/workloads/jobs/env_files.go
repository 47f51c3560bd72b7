package jobs

import (
	"fmt"
	"slices"

	"cube/agent/server/core/keyring"
	"cube/agent/server/core/view"
	"cube/api"
)

// keepEnvValues takes the values of the env files that were not submitted from the job's current version. Such files
// aren't committed, so CI and the web UI don't have them. The caller must be allowed to run the job.
func (s *Service) keepEnvValues(j *api.Job) error {
	if !slices.ContainsFunc(envFiles(j), func(f api.EnvFile) bool { return f.Missing }) {
		return nil
	}
	current := s.replica.Snapshot().Job(j.Name)
	known := envFiles(current)
	opened := map[string]*api.Task{}
	for i, f := range envFiles(j) {
		at := slices.IndexFunc(known, func(o api.EnvFile) bool { return o.Task == f.Task && o.Path == f.Path })
		switch {
		case !f.Missing, at < 0 && f.Optional:
			continue
		case at < 0 && j.IsPreview():
			return view.ErrorInFile(api.CodeInvalid, j, &api.FieldError{
				Path: []string{fmt.Sprintf("task %q", f.Task), "env_file"},
				Err:  fmt.Errorf("cannot read %.200q: a preview only gets the files that Git tracks, and .env.%s in place of .env", f.Path, j.RootNamespace())})
		case at < 0:
			return view.ErrorInFile(api.CodeInvalid, j, &api.FieldError{
				Path: []string{fmt.Sprintf("task %q", f.Task), "env_file"},
				Err:  fmt.Errorf("cannot read %.200q, and the job has no values from it yet: create the file, or use 'cube task run' once on the computer that has it", f.Path)})
		case len(known[at].Keys) == 0:
			continue
		case opened[f.Task] == nil:
			key, err := s.keyring.ClusterKey()
			if err != nil {
				return err
			}
			opened[f.Task], err = keyring.OpenTask(key, current, current.Task(f.Task))
			if err != nil {
				return err
			}
		}
		fillEnvFile(j, i, known[at].Keys, opened[f.Task].Env)
	}
	j.Canonicalize()
	return j.Validate()
}

// fillEnvFile sets the keys as if the job's env file with the given index had them.
func fillEnvFile(j *api.Job, index int, keys []string, values map[string]string) {
	f := &j.Source.EnvFiles[index]
	t := j.Task(f.Task)
	if t.Env == nil {
		t.Env = map[string]string{}
	}
	for i := range index {
		if earlier := &j.Source.EnvFiles[i]; earlier.Task == f.Task {
			earlier.Keys = slices.DeleteFunc(earlier.Keys, func(key string) bool {
				_, overridden := slices.BinarySearch(keys, key)
				if overridden {
					delete(t.Env, key)
				}
				return overridden
			})
		}
	}
	for _, key := range keys {
		if _, set := t.Env[key]; !set {
			t.Env[key] = values[key]
			t.Sensitive = append(t.Sensitive, key)
			f.Keys = append(f.Keys, key)
		}
	}
}

func envFiles(j *api.Job) []api.EnvFile {
	if j == nil || j.Source == nil {
		return nil
	}
	return j.Source.EnvFiles
}
