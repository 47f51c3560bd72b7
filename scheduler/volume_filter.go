package scheduler

import (
	"fmt"
	"math"
	"slices"

	"cube/api"
	"cube/api/reason"
)

// requireVolume adds two filters for a volume request. The first checks that the node has the volume. The second checks
// that the request does not conflict with the volume's current users.
func (r *request) requireVolume(wanted api.VolumeRequest) {
	job := r.job
	r.addFixed(
		fmt.Sprintf("volume %s %t %s %s %t", job.Namespace(), job.NoHost, wanted.Source, wanted.Access,
			wanted.CreatesIfMissing()),
		filter{Filter: api.Filter{Kind: api.FilterVolume, Name: wanted.Source}},
		func(n *api.Node) bool { return n.LacksVolume(job, &wanted) == "" },
		func(n *api.Node) api.Reason { return n.LacksVolume(job, &wanted) },
	)
	r.others = append(r.others, filter{
		Filter:  api.Filter{Kind: api.FilterFreeVolume, Name: wanted.Source},
		wanted:  reason.VolumeAccess.New(wanted.Access),
		applies: func(node int) bool { return r.view.nodes[node].LacksVolume(job, &wanted) == "" },
		passes:  func(node int) bool { return r.view.volumes(node)[wanted.Source].Allows(wanted.Access) },
		seen: func(node int) api.Reason {
			held := r.view.volumes(node)[wanted.Source]
			return reason.VolumeHeld.New(held.Writers, held.Readers)
		},
	})
}

// useVolumesOf replaces r's volume filters, which are those of the first slot. task is the result of api.Task.ForSlot
// for another slot. r must be a copy that only that slot uses.
func (r *request) useVolumesOf(task *api.Task) {
	forVolume := func(f filter) bool { return f.Kind == api.FilterVolume || f.Kind == api.FilterFreeVolume }
	r.task = task
	r.shape = nil
	r.fixed = slices.DeleteFunc(slices.Clone(r.fixed), forVolume)
	r.others = slices.DeleteFunc(slices.Clone(r.others), forVolume)
	for node := range r.view.nodes {
		r.feasible.put(node, passesAll(r.fixed, node))
	}
	for _, claim := range api.VolumeClaims(task.Volumes) {
		r.requireVolume(claim)
	}
}

// awayFromSiblings narrows a slot that gets new volumes to the nodes that have the fewest volumes of the task's other
// slots. Those volumes are probably replicas, and never move by themselves.
func (r *request) awayFromSiblings() *request {
	if r.bound.siblings == nil {
		return r
	}
	fewest := math.MaxInt
	for node := range r.feasibleNodes() {
		if r.fits(node) {
			fewest = min(fewest, r.bound.siblings[r.view.nodes[node].ID])
		}
	}
	q := *r
	q.feasible = slices.Clone(r.feasible)
	for node := range r.feasibleNodes() {
		q.feasible.put(node, r.bound.siblings[r.view.nodes[node].ID] == fewest)
	}
	return &q
}

// volumes returns the users of each volume on a node, including the instances placed in this batch.
func (v *view) volumes(node int) map[string]api.VolumeUsers {
	held, known := v.held[node]
	if !known {
		held = v.state.VolumesHeld(node)
		if held == nil {
			held = map[string]api.VolumeUsers{}
		}
		set(&v.held, node, held)
	}
	return held
}

// useVolumes records that an instance is using the given volumes on the node.
func (v *view) useVolumes(node int, wanted []api.VolumeRequest) {
	wanted = api.VolumeClaims(wanted)
	for i := range wanted {
		held := v.volumes(node)
		hold := held[wanted[i].Source]
		hold.Add(wanted[i].Access)
		held[wanted[i].Source] = hold
	}
}
