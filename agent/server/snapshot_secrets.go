package server

import (
	"errors"
	"fmt"
	"slices"

	"cube/agent/server/certificates"
	"cube/api"
	"cube/fsm"
	"cube/internal/seal"
)

// encryptedContents lists what a snapshot's jobs would lose without its key.
func encryptedContents(saved *fsm.Snapshot) (parts []string) {
	var secrets, custom, jobs []string
	for c := range saved.CustomCertificates() {
		custom = append(custom, c.Name)
	}
	for c := range saved.Secrets() {
		secrets = append(secrets, c.Name)
	}
	for j := range saved.Jobs() {
		found := false
		j.ReplaceSensitive(func(_, _ string) string { found = true; return "" })
		if found && j.Parent == "" {
			jobs = append(jobs, j.Name)
		}
	}
	const listed = 10
	if len(secrets) > 0 {
		parts = append(parts, fmt.Sprintf("its secrets (%s)", api.FirstOf(secrets, listed)))
	}
	if len(custom) > 0 {
		parts = append(parts, fmt.Sprintf("its custom certificates (%s)", api.FirstOf(custom, listed)))
	}
	if len(jobs) > 0 {
		parts = append(parts, fmt.Sprintf("the sensitive variables of its jobs (%s)", api.FirstOf(jobs, listed)))
	}
	return parts
}

// checkCiphertexts rejects a snapshot in which encrypted values were modified or swapped. The checksum has already
// ruled out accidental corruption. Values encrypted with a different key are accepted, since they are merely lost.
func checkCiphertexts(saved *fsm.Snapshot, key *seal.Key) error {
	damaged := certificates.Damaged(saved, key)
	for c := range saved.Secrets() {
		for _, v := range c.Versions {
			if _, err := key.Open(secretLabel+c.Name, v.Sealed); errors.Is(err, seal.ErrDamaged) {
				damaged = append(damaged, fmt.Sprintf("secret %q version %d", c.Name, v.Version))
			}
		}
	}
	for current := range saved.Jobs() {
		for _, j := range saved.Versions(current.Name) {
			j.ReplaceSensitive(func(location, text string) string {
				if _, err := openSensitive(key, location, text); errors.Is(err, seal.ErrDamaged) {
					damaged = append(damaged, fmt.Sprintf("%s in job version %d", location, j.Version))
				}
				return ""
			})
		}
	}
	if len(damaged) > 0 {
		return api.Errorf(api.CodeInvalid, "the snapshot was modified after it was saved: cannot decrypt %s",
			api.FirstOf(damaged, 5))
	}
	return nil
}

// lostSecrets describes the values that a job needs but that can't be decrypted. Running instances still have them, so
// the problem would otherwise go unnoticed until an instance has to be replaced.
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
