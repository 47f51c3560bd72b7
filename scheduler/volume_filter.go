package scheduler

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/api/reason"
)

// requireVolume adds two filters for a volume request. The first checks that the node has the volume. The second checks
// that the request does not conflict with the volume's current users.
func (r *request) requireVolume(wanted api.VolumeRequest) {
	job := r.job
	r.addFixed(
		fmt.Sprintf("volume %s %t %s %s %t", job.Namespace(), job.NoHostVolumes, wanted.Source, wanted.Access,
			wanted.Bound),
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

// commonVolume keeps the writers that share a created volume on one node. On another node, they would get a second one.
type commonVolume struct {
	volume string
	homes  map[string]bool // by node ID; empty until the first writer is placed
}

// hasBoundReader reports whether a reader may create the volume, so that even a single writer has to follow it.
func (r *request) hasBoundReader(volume string) bool {
	return slices.ContainsFunc(r.job.Tasks, func(t *api.Task) bool {
		return slices.ContainsFunc(t.Volumes, func(v api.VolumeRequest) bool { return v.Source == volume && v.Bound })
	})
}

func (r *request) findCommonVolume(volume string) commonVolume {
	homes := map[string]bool{}
	for b := range r.view.state.VolumeBindings(r.job.VolumeOwner(), volume) {
		homes[b.NodeID] = true
	}
	if len(homes) > 0 {
		return commonVolume{volume, homes}
	}
	if node, ok := r.view.volumeHomes[volume]; ok {
		return commonVolume{volume, map[string]bool{r.view.nodes[node].ID: true}}
	}
	for _, n := range r.view.nodes {
		bound := len(r.view.state.VolumeBindingsOn(n.ID, volume)) > 0
		v := n.Volume(volume)
		if bound ||
			(v != nil && !slices.Contains(n.ReplacedVolumes, volume) && (n.Status != api.NodeDown || !v.Empty)) {
			homes[n.ID] = true
		}
	}
	return commonVolume{volume, homes}
}

// volumes returns the users of each volume on a node, including the instances placed in this batch.
func (v *view) volumes(node int) map[string]api.VolumeUsers {
	held, known := v.held[node]
	if !known {
		if held = v.state.VolumesHeld(node); held == nil {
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
		if wanted[i].Creates() {
			set(&v.volumeHomes, wanted[i].Source, node)
		}
	}
}
