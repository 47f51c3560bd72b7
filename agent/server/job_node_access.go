package server

import (
	"errors"

	"cube/api"
	"cube/fsm"
	"cube/jobspec"
)

// checkNodeAccess rejects jobs that no node allows to run. It only provides an early error: the scheduler and the
// clients enforce the nodes' lists.
func checkNodeAccess(snapshot *fsm.Snapshot, jobs ...*api.Job) error {
	for _, j := range jobs {
		var field *api.FieldError
		if !errors.As(j.CheckNodeAccess(snapshot.Nodes()), &field) {
			continue
		}
		if position := jobspec.Locate(j, field.Path); position != "" {
			return api.Errorf(api.CodeForbidden, "%s: %w", position, field.Err)
		}
		return api.Errorf(api.CodeForbidden, "job %q: %w", j.Name, field)
	}
	return nil
}
