package secrets

import (
	"context"
	"maps"
	"slices"

	"cube/agent/server/core/keyring"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/seal"
)

// AllocationSecrets implements rpc.Dispatcher. Any server that has a leader can respond from its local state.
func (s *Service) AllocationSecrets(ctx context.Context, q *rpc.SecretQuery) (*rpc.SecretAnswer, error) {
	if _, _, known := s.replica.LeaderInfo(); !known || s.replica.Snapshot().Epoch() != q.Epoch {
		return nil, api.Errorf(api.CodeUnavailable, "server %s may have stale state", s.replica.Name())
	}
	if err := s.replica.AwaitIndex(ctx, q.Index); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	row, err := s.ownAllocation(snapshot, q)
	if err != nil {
		return nil, err
	}
	job := snapshot.JobVersion(row.Job, row.Version)
	if job == nil || job.Task(row.Task) == nil {
		return nil, api.Errorf(api.CodeInternal, "version %d of job %s was deleted while still in use", row.Version,
			row.Job)
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, err
	}
	task, err := keyring.OpenTask(key, job, job.Task(row.Task))
	if err != nil {
		return nil, err
	}
	answer := &rpc.SecretAnswer{Inputs: map[string]api.Inputs{}, Values: map[string][]byte{}}
	versions := api.SecretVersions{}
	for part, in := range task.AllInputs() {
		if part == api.ReleaseInputs { // The step has a job of its own, and may well have stronger credentials.
			continue
		}
		answer.Inputs[part] = in
		maps.Copy(versions, in.AllSecrets())
	}
	size := 0
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		value, substituted, err := PinnedValue(snapshot, key, job.SecretName(name), versions[name])
		if err != nil {
			return nil, err
		}
		size += len(value)
		if size > maxTaskSecrets {
			return nil, api.Errorf(api.CodeTooLarge, "a task's secrets must not exceed %d MiB in total",
				maxTaskSecrets>>20)
		}
		answer.Values[name] = value
		answer.Substituted = answer.Substituted || substituted
	}
	if task.API != nil {
		answer.API, err = s.access.APIAccess(row)
	}
	return answer, err
}

// ownAllocation returns the allocation of a query, if the node may have its secrets.
func (s *Service) ownAllocation(snapshot *fsm.Snapshot, q *rpc.SecretQuery) (*model.AllocationRow, error) {
	row, ok := snapshot.Row(q.Allocation)
	if ok && row.Node != q.Node {
		s.audit.RecordRefusal(api.AuditEntry{Who: "client/" + q.Node, Method: api.AuthCertificate,
			Action: "machine.call",
			Object: "secrets", Detail: "the instance belongs to another node"})
	}
	if !ok && snapshot.Held() { // An orphan waits instead of failing.
		return nil, api.Errorf(api.CodeUnavailable, "the restored state has no secrets for this instance")
	}
	if !ok || row.Node != q.Node || !row.Live() {
		// Return the same error for all three cases, so that a node learns nothing about other nodes.
		return nil, api.Errorf(api.CodeNotFound, "secrets are only available for this node's active instances")
	}
	return &row, nil
}

// maxTaskSecrets keeps a response well below the size limit for messages between agents.
const maxTaskSecrets = 2 << 20

// PinnedValue decrypts a version of a secret. If that version is lost or deleted, it returns the current value instead.
// As a result, setting a new value for the secret also fixes batch jobs and older job versions.
func PinnedValue(snapshot *fsm.Snapshot, key *seal.Key, name string,
	version uint64) (value []byte, substituted bool, err error) {
	c, err := snapshot.Secret(name)
	if err != nil {
		return nil, false, api.Errorf(api.CodeConflict, "secret %q was deleted. Run 'cube secret set %s'", name, name)
	}
	if v, err := c.Version(version); err == nil {
		if value, err := keyring.OpenSecret(key, name, v); err == nil {
			return value, false, nil
		}
	}
	value, err = keyring.OpenSecret(key, name, &c.Versions[0])
	return value, true, err
}

// LostSecrets describes any values required by the job that can't be decrypted. Running instances already have these
// values, so the problem would otherwise go unnoticed until an instance has to be replaced.
func (s *Service) LostSecrets(snapshot *fsm.Snapshot, j *api.Job) (problems []string) {
	if j.Stopped || !slices.ContainsFunc(j.Tasks, (*api.Task).Confidential) {
		return nil
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil // This server is still joining, which is not a problem with the job.
	}
	for name, version := range j.SecretVersions() {
		if _, err := snapshot.Secret(name); err != nil {
			continue // A secret can only be deleted once the job no longer needs it.
		}
		if _, _, err := PinnedValue(snapshot, key, name, version); err != nil {
			problems = append(problems, err.Error())
		}
	}
	for _, t := range j.Tasks {
		if _, err := keyring.OpenTask(key, j, t); err != nil {
			problems = append(problems, err.Error())
		}
	}
	slices.Sort(problems)
	return problems
}
