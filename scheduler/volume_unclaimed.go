package scheduler

import (
	"slices"

	"cube/api"
	"cube/api/reason"
)

// unclaimedVolumes holds the directories of one name that contain files, although no job has written to them. The first
// placement binds a slot permanently. So a task that asks for this name waits for a directory with data, instead of
// starting in an empty one.
type unclaimedVolumes struct {
	volume    string
	withData  []*api.Node
	someEmpty bool
}

func (r *request) findUnclaimed(claim api.VolumeRequest) *unclaimedVolumes {
	volume := claim.Source
	u := &unclaimedVolumes{volume: volume}
	for node, n := range r.view.nodes {
		v := n.Volume(volume)
		if v == nil {
			continue
		}
		if !r.allowed.has(node) || n.Status == api.NodeDown {
			continue
		}
		if n.LacksVolume(r.job, &claim) != "" && !slices.Contains(n.MovingVolumes, volume) {
			continue
		}
		claimed := len(r.view.state.VolumeBindingsOn(n.ID, volume)) > 0 || r.view.volumes(node)[volume].Writers > 0
		if claimed {
			continue
		}
		switch {
		case !v.Empty:
			u.withData = append(u.withData, n)
		case r.feasible.has(node):
			u.someEmpty = true
		}
	}
	return u
}

// rulesOut returns the reason an unbound slot must not start on n, or "" if it may.
func (u *unclaimedVolumes) rulesOut(n *api.Node) api.Reason {
	if v := n.Volume(u.volume); v != nil && v.Empty && len(u.withData) > 0 {
		return reason.VolumeEmpty.New(u.volume, u.withData[0].Name)
	}
	return ""
}

// unclaimedAdvice explains how to use or ignore the data that a slot is waiting for. It returns "" if there is none.
func (r *request) unclaimedAdvice() api.Reason {
	for _, u := range r.bound.unclaimed {
		if u.someEmpty && len(u.withData) > 0 {
			return reason.UnboundData.New(u.volume, u.withData[0].Name)
		}
	}
	return ""
}
