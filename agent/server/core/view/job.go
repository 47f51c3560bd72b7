package view

import (
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/jobspec"
)

// Job returns the API representation of a job, with sensitive values redacted.
func Job(j *api.Job) *api.Job {
	v := *j.Redacted() // Copy the job, because Redacted may return the one in the state.
	v.Origin = wording.PlainReason(v.Origin)
	if v.Scaled != nil {
		scaled := *v.Scaled
		scaled.What = wording.PlainReason(scaled.What)
		v.Scaled = &scaled
	}
	if v.Launched != nil {
		launched := *v.Launched
		launched.Note = wording.PlainReason(launched.Note)
		v.Launched = &launched
	}
	return &v
}

// JobNotFound returns the error for a job that doesn't exist.
func JobNotFound(snapshot *fsm.Snapshot, name string) error {
	if p := snapshot.Preview(api.NamespaceOf(name)); p != nil && p.FullNode != "" {
		return api.Errorf(api.CodeNotFound, "job %.80q not found: its preview was deleted, because %s", name,
			wording.PreviewCrowdedOut(p.FullNode))
	}
	return api.Errorf(api.CodeNotFound, "job %.80q not found", name)
}

// JobKeys returns a lookup.keys function for queries about the named job. The function fails if the job does not exist.
func JobKeys(name string, tables ...fsm.Table) func(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	return func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
		if snapshot.Job(name) == nil {
			return nil, JobNotFound(snapshot, name)
		}
		keys := make([]fsm.WatchKey, len(tables))
		for i, t := range tables {
			keys[i] = fsm.WatchKey{Table: t, Key: name}
		}
		return keys, nil
	}
}

// JobStatusKeys watches everything that the status of the named job depends on.
func JobStatusKeys(name string) func(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	own := JobKeys(name, fsm.TableJobs, fsm.TableJobAllocations, fsm.TableJobEvaluations, fsm.TableDeployments)
	return func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
		if j := snapshot.Job(name); j != nil && j.Launches() {
			return AnyJobKeys(), nil // There is no watch key for a job's child jobs.
		}
		return own(snapshot)
	}
}

// AnyJobKeys watches everything that the status of any job depends on.
func AnyJobKeys() []fsm.WatchKey {
	return []fsm.WatchKey{{Table: fsm.TableJobs}, {Table: fsm.TableAllocations}, {Table: fsm.TableDeployments},
		{Table: fsm.TableEvaluations}}
}

// ErrorInFile prefixes a field error with the field's position in the task file. If the position is unknown, it uses
// the job name and the field's path instead.
func ErrorInFile(code api.Code, j *api.Job, field *api.FieldError) error {
	at := jobspec.Locate(j, field)
	if at == nil {
		return api.Errorf(code, "job %q: %w", j.Name, field)
	}
	return api.ErrorIn(code, *at, field.Err)
}
