package scheduler

import (
	"slices"

	"cube/api"
)

// reserved returns the evaluations that hold reservations for jobs outside this batch. Jobs in the batch are excluded
// because their reservations are about to be recomputed.
func reserved(s State, batch []*api.Evaluation) (out []*api.Evaluation) {
	for e := range s.WithReservations() {
		if !slices.ContainsFunc(batch, func(o *api.Evaluation) bool { return o.Job == e.Job }) {
			out = append(out, e)
		}
	}
	return out
}

// applyReservations subtracts a job's reservations from the view, so that lower-priority jobs cannot use the resources.
func (b *batch) applyReservations(name string, reservations []api.Reservation) {
	job := b.view.state.Job(name)
	for _, p := range reservations {
		node := b.view.ordinal(p.Node)
		if node == len(b.view.nodes) || b.view.nodes[node].ID != p.Node {
			continue
		}
		awaited := b.view.reserve(node, p.Resources)
		set(&b.awaited, node, b.awaited[node].Add(awaited))
		if b.capacity != nil {
			b.capacity.Take(node, awaited)
		}
		// Reservations do not record their task, so identify the task by its resource requirements.
		for i := 0; job != nil && i < len(job.Tasks); i++ {
			if job.Tasks[i].Reserved() == p.Resources {
				b.view.reserveClaims(node, job.Tasks[i])
			}
		}
	}
}
