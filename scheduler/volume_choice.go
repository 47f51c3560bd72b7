package scheduler

import (
	"slices"

	"cube/api"
)

// volumeChoice decides where an unbound slot may write when several nodes have a volume with the same name. The first
// placement binds the slot permanently, so these rules are filters rather than scores:
//
//   - An empty volume is excluded if another volume holds data that no active job is bound to. This may be the slot's
//     own data, if the job was renamed or the servers lost their state.
//   - Another job's volume is excluded if there is an unbound volume.
//   - No volume is created while there is an unbound one.
//
// If the choice is between an empty volume and a stopped job's data, the first two rules apply, and the user has to decide.
type volumeChoice struct {
	volume   string
	orphaned []*api.Node       // nodes with data that no active job is bound to
	unbound  []*api.Node       // nodes with an unbound volume that is or may become available
	empty    map[string]bool   // by node ID
	otherJob map[string]string // maps node ID to the job that the volume is bound to
}

// newVolumeChoice classifies the volumes on the nodes that the task's constraints allow. It returns nil if no volume is
// ruled out.
func (r *request) newVolumeChoice(volume string) *volumeChoice {
	c := &volumeChoice{volume: volume}
	i := slices.IndexFunc(r.task.Volumes, func(v api.VolumeRequest) bool { return v.Source == volume })
	for node, n := range r.view.nodes {
		if v := n.Volume(volume); v == nil || v.Shared || !r.allowed.has(node) {
			continue
		}
		if n.LacksVolume(r.job, &r.task.Volumes[i]) == "" || slices.Contains(n.MovingVolumes, volume) {
			c.classify(r, node)
		}
	}
	creates := r.task.Volumes[i].Creates()
	if len(c.orphaned) > 0 && len(c.empty) > 0 || len(c.unbound) > 0 && (len(c.otherJob) > 0 || creates) {
		return c
	}
	return nil
}

func (c *volumeChoice) classify(r *request, node int) {
	n, state := r.view.nodes[node], r.view.state
	bound, empty := state.VolumeBindingsOn(n.ID, c.volume), n.Volume(c.volume).Empty
	if slices.ContainsFunc(bound, func(b api.VolumeBinding) bool { return b.Job == r.job.VolumeOwner() }) {
		return
	}
	if empty {
		set(&c.empty, n.ID, true)
	}
	switch {
	case len(bound) > 0:
		set(&c.otherJob, n.ID, api.NameSeenBy(r.job.Name, bound[0].Job))
		active := slices.ContainsFunc(bound, func(b api.VolumeBinding) bool {
			job := state.Job(b.Job)
			return job != nil && !job.Stopped
		})
		if !empty && !active {
			c.orphaned = append(c.orphaned, n)
		}
	case n.Status == api.NodeDown:
		// Don't wait for a down node. Otherwise, a slot would stay stuck even after the user released its volume on
		// that node.
	case r.view.volumes(node)[c.volume].Writers > 0:
		// The volume is already in use by a system job or by an instance placed earlier in this batch.
	case !empty:
		c.orphaned = append(c.orphaned, n)
		c.unbound = append(c.unbound, n)
	case r.feasible.has(node):
		c.unbound = append(c.unbound, n)
	}
}

// rulesOut returns the reason an unbound slot must not use the volume on n, or "" if it may.
func (c *volumeChoice) rulesOut(n *api.Node) api.Reason {
	switch {
	case c.empty[n.ID] && len(c.orphaned) > 0:
		return api.NewReason(api.ReasonVolumeEmpty, c.volume, c.orphaned[0].Name)
	case len(c.unbound) > 0 && api.HasOwnerInName(c.volume) && n.Volume(c.volume) == nil:
		return api.NewReason(api.ReasonVolumeMissing, c.volume)
	case c.otherJob[n.ID] != "" && len(c.unbound) > 0:
		return api.NewReason(api.ReasonVolumeOfJob, c.volume, c.otherJob[n.ID])
	}
	return ""
}

// claimVolumes records a placement on the node. Once the preferred volumes are taken, the task's remaining slots may
// use the other volumes.
func (r *request) claimVolumes(node int) {
	for _, c := range r.bound.choices {
		for _, preferred := range []*[]*api.Node{&c.orphaned, &c.unbound} {
			if i := slices.Index(*preferred, r.view.nodes[node]); i >= 0 {
				if *preferred = slices.Delete(*preferred, i, i+1); len(*preferred) == 0 {
					clear(r.bound.requests)
				}
			}
		}
	}
}

// choiceAdvice returns advice for slots that can't use an empty volume because another volume holds orphaned data. The
// advice explains how to use or ignore that data. The result is "" if there is no orphaned data.
func (r *request) choiceAdvice() api.Reason {
	for _, c := range r.bound.choices {
		if i := slices.IndexFunc(c.orphaned, func(n *api.Node) bool { return c.otherJob[n.ID] == "" }); i >= 0 {
			return api.NewReason(api.ReasonUnboundData, c.volume, c.orphaned[i].Name)
		}
		if len(c.orphaned) > 0 {
			n := c.orphaned[0]
			return api.NewReason(api.ReasonStoppedJobData, c.volume, n.Name, c.otherJob[n.ID])
		}
	}
	return ""
}
