package scheduler

import (
	"slices"

	"cube/api"
)

// Candidates finds the nodes that could run a task, now or after the loss of another node. It ignores how much room
// they have, and where the task's data and the rest of its job are.
type Candidates struct{ view *view }

// NewCandidates takes time in proportion to the number of nodes.
func NewCandidates(s State) Candidates { return Candidates{newView(s, Options{})} }

// Of returns a function that reports whether a node is a candidate for the task.
func (c Candidates) Of(job *api.Job, t *api.Task) func(nodeID string) bool {
	filters := slices.DeleteFunc(newRequest(c.view, job, t).fixed, func(f filter) bool {
		return f.Kind == api.FilterVolume // A recovery creates the volume.
	})
	return func(id string) bool { return c.view.node(id) != nil && passesAll(filters, c.view.ordinal(id)) }
}
