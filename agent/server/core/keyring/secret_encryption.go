package keyring

import (
	"encoding/base64"
	"errors"
	"slices"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

// Secrets and sensitive values are encrypted before they enter the Raft log. The label binds each ciphertext to its
// secret, or to its place in a job.
const (
	SecretLabel    = "secret "
	sensitiveLabel = "sensitive "
)

// SealSecret encrypts a value. The result can only be opened under the same name.
func SealSecret(key *seal.Key, name string, value []byte) []byte {
	return key.SealDeterministic(SecretLabel+name, value)
}

// OpenSecret decrypts a version of a secret. It returns CodeConflict if the value is lost or damaged.
func OpenSecret(key *seal.Key, name string, v *fsm.SecretVersion) ([]byte, error) {
	value, err := key.Open(SecretLabel+name, v.Sealed)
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

// SealJobs replaces each job with a copy whose sensitive values are encrypted. A value that is already ciphertext is
// encrypted again, so submitting a job can't be used to decrypt anything.
func (s *Service) SealJobs(jobs []*api.Job) error {
	for i, j := range jobs {
		if !slices.ContainsFunc(j.Tasks, (*api.Task).Confidential) {
			continue
		}
		key, err := s.ClusterKey()
		if err != nil {
			return err
		}
		jobs[i] = j.ReplaceSensitive(func(location, value string) string {
			return base64.StdEncoding.EncodeToString(key.SealDeterministic(sensitiveLabel+location, []byte(value)))
		})
	}
	return nil
}

// OpenSensitive decrypts a value that SealJobs has stored at the given location of a job.
func OpenSensitive(key *seal.Key, location, text string) ([]byte, error) {
	sealed, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, seal.ErrDamaged
	}
	return key.Open(sensitiveLabel+location, sealed)
}

// OpenTask returns one of the job's tasks with its sensitive values decrypted.
func OpenTask(key *seal.Key, j *api.Job, t *api.Task) (_ *api.Task, failure error) {
	one := *j
	one.Tasks = []*api.Task{t}
	opened := one.ReplaceSensitive(func(location, text string) string {
		value, err := OpenSensitive(key, location, text)
		if err != nil {
			failure = api.Errorf(api.CodeConflict, "the sensitive value in %s %s. Resubmit the task file", location,
				whyUnreadable(err))
		}
		return string(value)
	})
	return opened.Tasks[0], failure
}

// CurrentSecret implements certificates.SecretReader.
func (s *Service) CurrentSecret(name string) ([]byte, error) {
	key, err := s.ClusterKey()
	if err != nil {
		return nil, err
	}
	c, err := FindSecret(s.replica.Snapshot(), name)
	if err != nil {
		return nil, err
	}
	return OpenSecret(key, c.Name, &c.Versions[0])
}

// FindSecret returns the secret with a name that a user has given.
func FindSecret(snapshot *fsm.Snapshot, name string) (*fsm.Secret, error) {
	name, err := api.CheckSecretName(name)
	if err != nil {
		return nil, err
	}
	return snapshot.Secret(name)
}
