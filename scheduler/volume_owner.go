package scheduler

import (
	"slices"

	"cube/api"
)

// foreignVolume is a created volume that holds another job's data. The task must not write to it, even while it is
// idle: its owner may only be restarting.
type foreignVolume struct {
	volume string
	owner  string // as the task's namespace may see it
	left   bool   // the owner is stopped or purged
}

// loadForeignVolumes records the nodes on which the named volume belongs to another job. Host volumes have no owner,
// because the node's configuration decides who may use them.
func (r *request) loadForeignVolumes(volume string) {
	for node, n := range r.view.nodes {
		if v := n.Volume(volume); v == nil || v.Made == nil || !r.allowed.has(node) ||
			!v.Namespaces.Allows(r.job.Namespace()) {
			continue
		}
		bound := r.view.state.VolumeBindingsOn(n.ID, volume)
		own := slices.ContainsFunc(bound, func(b api.VolumeBinding) bool { return b.Job == r.job.VolumeOwner() })
		if len(bound) == 0 || own || r.sharesWith(bound) {
			continue
		}
		f := foreignVolume{volume: volume, owner: api.NameSeenBy(r.job.Name, bound[0].Job), left: true}
		for _, b := range bound {
			if job := r.view.state.Job(b.Job); job != nil && !job.Stopped {
				f.owner = api.NameSeenBy(r.job.Name, b.Job)
				f.left = false
			}
		}
		set(&r.bound.foreign, n.ID, f)
	}
}

// sharesWith reports whether the task and the tasks that are bound to a volume all agree to share it. A purged job
// can't agree, so at least one of those tasks must still exist.
func (r *request) sharesWith(bound []api.VolumeBinding) bool {
	shares := func(t *api.Task) bool {
		return slices.ContainsFunc(t.Volumes, func(v api.VolumeRequest) bool {
			return v.Source == bound[0].Volume && v.Access == api.AccessMultiWriter
		})
	}
	agreed := false
	for _, b := range bound {
		if job := r.view.state.Job(b.Job); job != nil && job.Task(b.Task) != nil {
			if !shares(job.Task(b.Task)) {
				return false
			}
			agreed = true
		}
	}
	return agreed && shares(r.task)
}

// ownerAdvice explains how to adopt or avoid the data of a stopped or purged job. It returns "" if there is none.
func (r *request) ownerAdvice() api.Reason {
	for _, n := range r.view.nodes {
		if f := r.bound.foreign[n.ID]; f.left {
			return api.NewReason(api.ReasonStoppedJobData, f.volume, n.Name, f.owner)
		}
	}
	return ""
}
