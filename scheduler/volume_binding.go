package scheduler

import (
	"slices"
	"strings"

	"cube/api"
)

// A slot that has written to a volume is bound to the node with that data; see api.VolumeBinding. This is the only
// requirement that differs between the slots of a task. Code that looks for a node for a slot must use forSlot.

// bindings contains the volume bindings of a task.
type bindings struct {
	bySlot   map[uint32][]api.VolumeBinding // never iterated
	taken    map[string]string              // by node ID: a single-writer volume that one of the slots is bound to
	requests map[string]*request            // results of forSlot; slots with the same nodes share a request
}

// loadBindings reads the bindings of the task.
func (r *request) loadBindings() {
	for _, volume := range r.job.BoundVolumes(r.task) {
		single := slices.ContainsFunc(r.task.Volumes, func(v api.VolumeRequest) bool {
			return v.Source == volume && v.Access == api.AccessSingleWriter
		})
		for rest := slices.Collect(r.view.state.VolumeBindings(r.job.VolumeOwner(), volume)); len(rest) > 0; {
			end := 1
			for end < len(rest) && rest[end].Slot == rest[0].Slot {
				end++
			}
			if b, ok := r.job.BindingOf(r.task.Name, rest[:end]); ok {
				set(&r.bound.bySlot, b.Slot, append(r.bound.bySlot[b.Slot], b))
				if single && !b.Shared {
					set(&r.bound.taken, b.NodeID, volume)
				}
			}
			rest = rest[end:]
		}
	}
}

// forSlot returns the request for one slot. A bound slot needs the node with its data. Any other slot must leave the
// single-writer volumes of the bound slots alone, even while they are not in use.
func (r *request) forSlot(slot uint32) *request {
	own := r.bound.bySlot[slot]
	if len(own) == 0 && len(r.bound.taken) == 0 {
		return r
	}
	key := ""
	for _, b := range own {
		if key += " " + b.Volume; !b.Shared {
			key += "@" + b.NodeID
		}
	}
	if r.bound.requests[key] == nil {
		set(&r.bound.requests, key, r.narrow(own))
	}
	return r.bound.requests[key]
}

// narrow returns a copy of the request with an additional filter for the bindings of a slot.
func (r *request) narrow(own []api.VolumeBinding) *request {
	nodes := r.view.nodes
	allowed := newBitmap(len(nodes))
	if i := slices.IndexFunc(own, func(b api.VolumeBinding) bool { return !b.Shared }); i < 0 {
		for node, n := range nodes {
			allowed.put(node, r.lacksData(own, n) == "")
		}
	} else if node := r.view.ordinal(own[i].NodeID); node < len(nodes) {
		allowed.put(node, r.lacksData(own, nodes[node]) == "")
	}
	q := *r
	q.narrowed = true
	q.feasible = slices.Clone(r.feasible)
	q.feasible.intersect(allowed)
	q.fixed = append([]filter{{
		Filter: api.Filter{Kind: api.FilterVolumeData},
		passes: allowed.has,
		seen:   func(node int) api.Reason { return r.lacksData(own, nodes[node]) },
	}}, r.fixed...)
	for i := range q.fixed {
		if q.fixed[i].Kind == api.FilterVolume {
			q.fixed[i].applies = allowed.has // "volume is missing" would suggest creating an empty one
		}
	}
	return &q
}

// lacksData returns why a slot with these bindings must not use the volumes of a node, or "".
func (r *request) lacksData(own []api.VolumeBinding, n *api.Node) api.Reason {
	if volume := r.bound.taken[n.ID]; len(own) == 0 && volume != "" {
		return api.NewReason(api.ReasonVolumeOfOther, volume)
	}
	for _, b := range own {
		if why := b.Lacks(n); why != "" {
			return why
		}
	}
	return ""
}

// explainSlot adds the reasons why no node can run a slot, and what users can do about its volumes.
func (r *request) explainSlot(e *api.Explanation, slot uint32) {
	r.forSlot(slot).explain(e)
	e.Note = api.JoinReasons(e.Note, r.volumeAdvice(slot))
}

// volumeAdvice returns the command that creates, moves or releases the volumes of a slot, or "" if none would help.
func (r *request) volumeAdvice(slot uint32) api.Reason {
	own, name := r.bound.bySlot[slot], api.InstanceName(r.job.Name, r.task.Name, slot)
	var home *api.Node
	var volumes []string
	for _, b := range own {
		switch n := r.view.node(b.NodeID); {
		case b.Shared:
		case n == nil || n.Status == api.NodeDown || n.Volume(b.Volume) == nil || !b.Allows(n):
			return api.NewReason(api.ReasonBoundToLost, name, b.Volume, b.NodeName)
		case slices.Contains(n.MovingVolumes, b.Volume):
			return api.NewReason(api.ReasonBoundMoving, name, b.Volume)
		case home == nil || home == n:
			home = n
			volumes = append(volumes, b.Volume)
		}
	}
	if home == nil {
		if len(own) > 0 {
			return ""
		}
		return r.createAdvice(r.view.nodes)
	}
	if create := r.createAdvice([]*api.Node{home}); len(own) < len(r.task.Volumes) && create != "" {
		return create
	}
	if len(r.view.nodes) == 1 {
		return ""
	}
	return api.NewReason(api.ReasonBound, name, strings.Join(volumes, " "), home.Name)
}

// createAdvice returns the command that creates a volume of the task if no node has it, or "". candidates are the nodes
// on which it could be created.
func (r *request) createAdvice(candidates []*api.Node) api.Reason {
	for _, v := range r.task.Volumes {
		switch {
		case slices.ContainsFunc(r.view.nodes, func(n *api.Node) bool { return n.Volume(v.Source) != nil }):
		case len(candidates) == 1:
			return api.NewReason(api.ReasonCreateVolume, v.Source, candidates[0].Name)
		case len(candidates) > 1:
			return api.NewReason(api.ReasonCreateVolume, v.Source, "<node>")
		}
	}
	return ""
}
