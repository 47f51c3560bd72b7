package server

import (
	"context"
	"maps"
	"slices"

	"cube/api"
	"cube/fsm"
	"cube/internal/seal"
)

// AllocationSecrets implements api.Dispatcher. Any server that has a leader can respond from its local state.
func (s *Server) AllocationSecrets(ctx context.Context, q *api.SecretQuery) (*api.SecretAnswer, error) {
	if _, _, known := s.LeaderInfo(); !known || s.machine.Snapshot().Epoch() != q.Epoch {
		return nil, api.Errorf(api.CodeUnavailable, "server %s may have stale state", s.cfg.Name)
	}
	if err := s.awaitState(ctx, q.Index); err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	row, ok := snapshot.Row(q.Allocation)
	if ok && row.Node != q.Node {
		s.RecordRefusal(api.AuditEntry{Who: "client/" + q.Node, Method: api.AuthCertificate, Action: "machine.call",
			Object: "secrets", Detail: "the instance belongs to another node"})
	}
	if !ok || row.Node != q.Node || !row.Live() {
		// Return the same error for all three cases, so that a node learns nothing about other nodes.
		return nil, api.Errorf(api.CodeNotFound, "secrets are only available for this node's active instances")
	}
	job := snapshot.JobVersion(row.Job, row.Version)
	if job == nil || job.Task(row.Task) == nil {
		return nil, api.Errorf(api.CodeInternal, "version %d of job %s was deleted while still in use", row.Version,
			row.Job)
	}
	key, err := s.clusterKey()
	if err != nil {
		return nil, err
	}
	task, err := openTask(key, job, job.Task(row.Task))
	if err != nil {
		return nil, err
	}
	answer := &api.SecretAnswer{Inputs: map[string]api.Inputs{}, Values: map[string][]byte{}}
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
		value, substituted, err := pinnedValue(snapshot, key, job.SecretName(name), versions[name])
		if err != nil {
			return nil, err
		}
		if size += len(value); size > maxTaskSecrets {
			return nil, api.Errorf(api.CodeTooLarge, "a task's secrets must not exceed %d MiB in total",
				maxTaskSecrets>>20)
		}
		answer.Values[name] = value
		answer.Substituted = answer.Substituted || substituted
	}
	return answer, nil
}

// maxTaskSecrets keeps a response well below the size limit for messages between agents.
const maxTaskSecrets = 2 << 20

// pinnedValue decrypts a version of a secret. If that version is lost or deleted, it returns the current value instead.
// As a result, setting a new value for the secret also fixes batch jobs and older job versions.
func pinnedValue(snapshot *fsm.Snapshot, key *seal.Key, name string,
	version uint64) (value []byte, substituted bool, err error) {
	c, err := snapshot.Secret(name)
	if err != nil {
		return nil, false, api.Errorf(api.CodeConflict, "secret %q was deleted. Run 'cube secret set %s'", name, name)
	}
	if v, err := c.Version(version); err == nil {
		if value, err := openSecret(key, name, v); err == nil {
			return value, false, nil
		}
	}
	value, err = openSecret(key, name, &c.Versions[0])
	return value, true, err
}
