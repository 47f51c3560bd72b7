package server

import (
	"errors"

	"cube/api"
	"cube/fsm"
)

// checkNodeAccess rejects jobs that no node allows to run. It only provides an early error: the scheduler and the
// clients enforce the nodes' lists.
func checkNodeAccess(snapshot *fsm.Snapshot, jobs ...*api.Job) error {
	for _, j := range jobs {
		var field *api.FieldError
		if errors.As(j.CheckNodeAccess(snapshot.Nodes()), &field) {
			return errorInFile(api.CodeForbidden, j, field)
		}
	}
	return nil
}
