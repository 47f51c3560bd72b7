package server

import (
	"errors"

	"cube/api"
	"cube/fsm"
)

// checkNodeAccess rejects jobs that are not allowed to run on any node. It only provides an early error: the scheduler
// and the clients enforce the nodes' allowlists.
func checkNodeAccess(snapshot *fsm.Snapshot, jobs ...*api.Job) error {
	for _, j := range jobs {
		var field *api.FieldError
		if errors.As(j.CheckNodeAccess(snapshot.Nodes()), &field) {
			return errorInFile(api.CodeForbidden, j, field)
		}
	}
	return nil
}
