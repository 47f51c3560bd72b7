package server

import (
	"encoding/base64"
	"errors"
	"slices"

	"cube/api"
	"cube/fsm"
	"cube/internal/seal"
)

// Secrets and sensitive values are encrypted before they enter the Raft log. The label binds each ciphertext to its
// secret, or to its place in a job.
const (
	secretLabel    = "secret "
	sensitiveLabel = "sensitive "
)

func sealSecret(key *seal.Key, name string, value []byte) []byte {
	return key.SealDeterministic(secretLabel+name, value)
}

func openSecret(key *seal.Key, name string, v *fsm.SecretVersion) ([]byte, error) {
	value, err := key.Open(secretLabel+name, v.Sealed)
	if err != nil {
		return nil, api.Errorf(api.CodeConflict, "version %d of secret %q %s. Run 'cube secret set %s'", v.Version,
			name, whyUnreadable(err), name)
	}
	return value, nil
}

func whyUnreadable(err error) string {
	if errors.Is(err, seal.ErrWrongKey) {
		return "was lost in a restore without the recovery key"
	}
	return "is damaged"
}

// sealJobs replaces each job with a copy whose sensitive values are encrypted. A value that is already ciphertext is
// encrypted again, so submitting a job can't be used to decrypt anything.
func (s *Server) sealJobs(jobs []*api.Job) error {
	for i, j := range jobs {
		if !slices.ContainsFunc(j.Tasks, (*api.Task).Confidential) {
			continue
		}
		key, err := s.clusterKey()
		if err != nil {
			return err
		}
		jobs[i] = j.ReplaceSensitive(func(location, value string) string {
			return base64.StdEncoding.EncodeToString(key.SealDeterministic(sensitiveLabel+location, []byte(value)))
		})
	}
	return nil
}

func openSensitive(key *seal.Key, location, text string) ([]byte, error) {
	sealed, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, seal.ErrDamaged
	}
	return key.Open(sensitiveLabel+location, sealed)
}

// openTask returns one of the job's tasks with its sensitive values decrypted.
func openTask(key *seal.Key, j *api.Job, t *api.Task) (_ *api.Task, failure error) {
	one := *j
	one.Tasks = []*api.Task{t}
	opened := one.ReplaceSensitive(func(location, text string) string {
		value, err := openSensitive(key, location, text)
		if err != nil {
			failure = api.Errorf(api.CodeConflict, "the sensitive value in %s %s. Resubmit the task file", location,
				whyUnreadable(err))
		}
		return string(value)
	})
	return opened.Tasks[0], failure
}

// asStored converts submitted jobs to the form in which they would be stored, so that a dry run can compare them with
// the current versions.
func (s *Server) asStored(snapshot *fsm.Snapshot, jobs []*api.Job) (err error) {
	for i := range jobs {
		if jobs[i], err = snapshot.PinSecrets(jobs[i]); err != nil {
			return err
		}
	}
	return s.sealJobs(jobs)
}

// lostSecrets describes any values required by the job that can't be decrypted. Running instances already have these
// values, so the problem would otherwise go unnoticed until an instance has to be replaced.
func (s *Server) lostSecrets(snapshot *fsm.Snapshot, j *api.Job) (problems []string) {
	if j.Stopped || !slices.ContainsFunc(j.Tasks, (*api.Task).Confidential) {
		return nil
	}
	key, err := s.clusterKey()
	if err != nil {
		return nil // This server is still joining, which is not a problem with the job.
	}
	for name, version := range j.SecretVersions() {
		if _, err := snapshot.Secret(name); err != nil {
			continue // A secret can only be deleted once the job no longer needs it.
		}
		if _, _, err := pinnedValue(snapshot, key, name, version); err != nil {
			problems = append(problems, err.Error())
		}
	}
	for _, t := range j.Tasks {
		if _, err := openTask(key, j, t); err != nil {
			problems = append(problems, err.Error())
		}
	}
	slices.Sort(problems)
	return problems
}
