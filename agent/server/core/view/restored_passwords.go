package view

import (
	"bytes"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// changedPasswords warns about a task's passwords that have changed since a moment.
func changedPasswords(s *fsm.Snapshot, j *api.Job, t *api.Task, since time.Time) (found []api.Problem) {
	then := s.JobAt(j.Name, since)
	historyMissing := then.Version > 1 && then.SubmittedAt.After(since) // The version of that time is no longer kept.
	if variable := then.Task(t.Name).ChangedPassword(t); variable != "" {
		found = append(found, wording.OldVariableInData(j.Name, variable, then.Version))
	} else if historyMissing && t.HasPasswordInFile() {
		found = append(found, wording.OldPasswordUnknown(j.Name))
	}
	for _, name := range j.DatabaseSecrets(t) {
		secret, err := s.Secret(name)
		if err != nil {
			continue // The job can't run before somebody sets it.
		}
		old, err := secret.Version(versionAt(secret, since))
		switch {
		case err != nil:
			found = append(found, wording.OldSecretInData(j.Name, name, 0))
		case !bytes.Equal(old.Sealed, secret.Versions[0].Sealed):
			found = append(found, wording.OldSecretInData(j.Name, name, old.Version))
		}
	}
	return found
}

// versionAt returns the version that a secret had at a moment, or its first one. That version may be gone.
func versionAt(secret *fsm.Secret, at time.Time) uint64 {
	version := secret.Last
	for _, v := range secret.Versions {
		if v.SetAt.After(at) {
			version = max(1, v.Version-1)
		}
	}
	return version
}
