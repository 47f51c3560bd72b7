package fsm

import "cube/api"

// secretUsers returns the jobs that reference a secret in any retained version, and the secret versions they pin. It
// scans all jobs, because secrets rarely change and an index would have to be updated on every submission.
func (s *state) secretUsers(name string) (users []*job, pinned map[uint64]bool) {
	pinned = map[uint64]bool{}
	namespace := api.NamespaceOf(name)
	s.jobs.rows.Scan(func(j *job) bool {
		if api.NamespaceOf(j.name) != namespace {
			return true
		}
		uses := false
		for _, v := range j.versions {
			if number, ok := v.job.SecretVersions()[name]; ok {
				pinned[number] = true
				uses = true
			}
		}
		if uses {
			users = append(users, j)
		}
		return true
	})
	return users, pinned
}

// needsSecret reports whether the job, as currently submitted, could still start an instance that uses the secret.
func (s *state) needsSecret(j *job, name string) bool {
	current := j.current()
	done := current.Stopped || current.Type == api.JobBatch && !current.Launches() && s.finished(j.name)
	active := map[uint64]bool{current.Version: !done}
	if d, pos := s.deployments.Newest(j.name), j.lastStable(); d != nil && d.Status.Active() && pos >= 0 {
		active[j.versions[pos].job.Version] = true // the deployment may revert to this version
	}
	s.eachOfJob(j.handle, func(a allocation) bool {
		if a.live() {
			active[uint64(a.version)] = true
		}
		return true
	})
	for _, v := range j.versions {
		if _, uses := v.job.SecretVersions()[name]; uses && active[v.job.Version] {
			return true
		}
	}
	return false
}
