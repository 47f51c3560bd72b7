package schedtest

import (
	"cmp"
	"iter"
	"slices"

	"cube/api"
)

// bind binds p's slot to the volumes that its task writes to.
func (w *World) bind(job *api.Job, p *api.Placement) {
	for _, volume := range job.BoundVolumes(job.Task(p.Task)) {
		i, _ := w.ordinal(p.Node)
		n := w.nodes[i]
		b := api.VolumeBinding{Job: job.VolumeOwner(), Task: p.Task, Slot: p.Slot, Volume: volume, NodeID: n.ID,
			NodeName: n.Name, Pending: n.Volume(volume) == nil}
		b.Shared = !b.Pending && n.Volume(volume).Shared
		at, found := slices.BinarySearchFunc(w.bindings, b, func(a, b api.VolumeBinding) int {
			return cmp.Or(cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.Task, b.Task), cmp.Compare(a.Job, b.Job),
				cmp.Compare(a.Volume, b.Volume))
		})
		if !found {
			w.bindings = slices.Insert(w.bindings, at, b)
		}
	}
}

// VolumeBindings implements State.
func (w *World) VolumeBindings(owner, volume string) iter.Seq[api.VolumeBinding] {
	return slices.Values(slices.DeleteFunc(slices.Clone(w.bindings), func(b api.VolumeBinding) bool {
		return b.Job != owner || b.Volume != volume
	}))
}

// VolumeBindingsOn implements State.
func (w *World) VolumeBindingsOn(node, volume string) []api.VolumeBinding {
	return slices.DeleteFunc(slices.Clone(w.bindings), func(b api.VolumeBinding) bool {
		return b.NodeID != node || b.Volume != volume
	})
}
