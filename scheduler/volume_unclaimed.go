package scheduler

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/api/reason"
)

// unclaimedVolumes holds the volumes of one name that no slot is bound to. A user has released or created them for the
// task, or the servers have lost their state. The first placement binds a slot for good, so an unbound slot waits for
// such a volume instead of starting without its data.
type unclaimedVolumes struct {
	volume   string
	all      []*api.Node
	withData []*api.Node
	// ambiguous means that there are more copies of the job's own data than instances, so any choice would be a guess.
	ambiguous bool
}

// findUnclaimed looks at the nodes that the task could use, and for the job's own data at all others too. It returns
// nil if it finds nothing.
func (r *request) findUnclaimed(volume string) *unclaimedVolumes {
	u := &unclaimedVolumes{volume: volume}
	claims := api.VolumeClaims(r.task.Volumes)
	i := slices.IndexFunc(claims, func(v api.VolumeRequest) bool { return v.Source == volume })
	for node, n := range r.view.nodes {
		switch v := n.Volume(volume); {
		case v == nil || slices.Contains(n.ReplacedVolumes, volume):
		case n.LacksVolume(r.job, &claims[i]) != "" && !slices.Contains(n.MovingVolumes, volume):
		case r.passesOver(node, v):
		case len(r.view.state.VolumeBindingsOn(n.ID, volume)) > 0 || r.view.volumes(node)[volume].Writers > 0:
		case !v.Empty:
			u.withData = append(u.withData, n)
			u.all = append(u.all, n)
		case r.feasible.has(node):
			u.all = append(u.all, n)
		}
	}
	if len(u.all) == 0 {
		return nil
	}
	// The directories of several hosts may have been filled alike. One that was moved or restored has a job's writes.
	written := api.HasOwnerInName(volume) ||
		slices.ContainsFunc(u.withData, func(n *api.Node) bool { return len(n.Volume(volume).Replaces) > 0 })
	u.ambiguous = written && len(u.withData) > max(1, r.task.Count) && !claims[i].Replicated
	return u
}

// passesOver reports whether a node's volume is out of the task's reach, and is not worth waiting for.
func (r *request) passesOver(node int, v *api.NodeVolume) bool {
	ownData := !v.Empty && api.HasOwnerInName(v.Name)
	if !r.allowed.has(node) {
		return !ownData
	}
	mayBeOwn := !v.Empty && !v.System && r.job.WritesAlone(r.task, v.Name)
	return r.view.nodes[node].Status == api.NodeDown && !ownData && !mayBeOwn
}

// rulesOut returns the reason an unbound slot must not start on n, or "" if it may.
func (u *unclaimedVolumes) rulesOut(n *api.Node) api.Reason {
	switch v := n.Volume(u.volume); {
	case u.ambiguous:
		return reason.SeveralCopies.New(u.volume)
	case v == nil && len(u.all) > 0 && api.HasOwnerInName(u.volume):
		return reason.VolumeMissing.New(u.volume)
	case v != nil && v.Empty && len(u.withData) > 0:
		return reason.VolumeEmpty.New(u.volume, u.withData[0].Name)
	}
	return ""
}

// claimVolumes records a placement on the node. Once the unclaimed volumes are taken, the task's remaining slots may
// start empty. The first placement also decides where a common volume is created.
func (r *request) claimVolumes(node int) {
	for _, c := range r.bound.common {
		if len(c.homes) == 0 {
			c.homes[r.view.nodes[node].ID] = true
			clear(r.bound.requests)
		}
	}
	for _, u := range r.bound.unclaimed {
		for _, nodes := range []*[]*api.Node{&u.withData, &u.all} {
			if i := slices.Index(*nodes, r.view.nodes[node]); i >= 0 {
				if *nodes = slices.Delete(*nodes, i, i+1); len(*nodes) == 0 {
					clear(r.bound.requests)
				}
			}
		}
	}
}

// unclaimedAdvice explains how to use or ignore the data that a slot is waiting for. It returns "" if there is none.
func (r *request) unclaimedAdvice() api.Reason {
	for _, u := range r.bound.unclaimed {
		down := slices.IndexFunc(u.withData, func(n *api.Node) bool { return n.Status == api.NodeDown })
		switch {
		case len(u.withData) == 0:
		case down >= 0:
			n := u.withData[down]
			return reason.ReleasedLost.New(u.volume, n.Name, fmt.Sprintf("%.8s", n.ID))
		case u.ambiguous:
			return reason.SeveralCopies.New(u.volume)
		case api.HasOwnerInName(u.volume):
			return reason.ReleasedData.New(u.volume, u.withData[0].Name)
		case len(u.all) > len(u.withData):
			return reason.UnboundData.New(u.volume, u.withData[0].Name)
		}
	}
	return ""
}

// downAdvice explains how to go on if only nodes that are down have a volume that the task writes to. They may never
// return: a restore of the cluster also brings back the nodes that were removed.
func (r *request) downAdvice() api.Reason {
	for _, wanted := range r.task.Volumes {
		usable := func(n *api.Node) bool { return n.LacksVolume(r.job, &wanted) == "" }
		up := func(n *api.Node) bool { return n.Status != api.NodeDown && n.Volume(wanted.Source) != nil }
		i := slices.IndexFunc(r.view.nodes, usable)
		if i < 0 || wanted.Reads() || wanted.Creates() || slices.ContainsFunc(r.view.nodes, up) {
			continue
		}
		n := r.view.nodes[i]
		if v := n.Volume(wanted.Source); !v.Empty && !v.System {
			return reason.ReleasedLost.New(v.Name, n.Name, fmt.Sprintf("%.8s", n.ID))
		}
	}
	return ""
}
