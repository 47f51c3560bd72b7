package scheduler

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/api/reason"
)

// hostBindings returns the host paths that keep a slot on its node.
func (r *request) hostBindings(slot uint32) []api.HostBinding {
	if !r.bound.hostPaths {
		return nil
	}
	return r.view.state.HostBindings(r.job, r.task, slot)
}

// requireHostBinding limits a request from narrowToBindings to the node of a binding.
func (r *request) requireHostBinding(b api.HostBinding) {
	only := newBitmap(len(r.view.nodes))
	if r.view.node(b.NodeID) != nil {
		only.add(r.view.ordinal(b.NodeID))
	}
	r.feasible.intersect(only)
	r.fixed = slices.Insert(r.fixed, 0, filter{
		Filter: api.Filter{Kind: api.FilterHostPath},
		passes: only.has,
		seen:   func(int) api.Reason { return reason.HostPathElsewhere.New(b.Source, b.NodeName) },
	})
}

// hostPathAdvice says how a slot can leave its node. It returns "" if no host path keeps it there.
func (r *request) hostPathAdvice(slot uint32) api.Reason {
	bound := r.hostBindings(slot)
	if len(bound) == 0 {
		return ""
	}
	b := bound[0]
	if len(r.view.nodes) == 1 && r.view.nodes[0].ID == b.NodeID {
		return ""
	}
	name := api.InstanceName(r.job.Name, r.task.Name, slot)
	if !isUp(r.view.node(b.NodeID)) {
		return reason.BoundToDead.New(name, b.Source, b.NodeName, r.view.lostNode(b.NodeID, b.NodeName))
	}
	return reason.BoundToHost.New(name, b.Source, b.NodeName, fmt.Sprintf("%.8s", b.NodeID))
}
