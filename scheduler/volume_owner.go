package scheduler

import (
	"cmp"
	"fmt"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// foreignVolume is a volume that holds another job's data. The task must not write to it, even while it is idle:
// its owner may only be restarting.
type foreignVolume struct {
	volume    string
	owner     string // as the task's namespace may see it
	left      bool   // the owner is stopped or purged
	elsewhere bool   // it is in another namespace, so there is no handover
}

// loadForeignVolumes records the nodes on which the named volume belongs to another job.
func (r *request) loadForeignVolumes(volume string) {
	for node, n := range r.view.nodes {
		v := n.Volume(volume)
		if v == nil {
			continue
		}
		if !r.allowed.has(node) || !v.Namespaces.Allows(r.job.Namespace()) {
			continue
		}
		bound := r.view.state.VolumeBindingsOn(n.ID, volume)
		own := slices.ContainsFunc(bound, func(b api.VolumeBinding) bool { return b.Job == r.job.VolumeOwner() })
		ofOtherJobs := len(bound) > 0 && !own
		if !ofOtherJobs || r.sharesWith(bound, v.IsConfigured()) {
			continue
		}
		f := foreignVolume{volume: volume, owner: model.NameSeenBy(r.job.Name, bound[0].Job), left: true,
			elsewhere: api.NamespaceOf(bound[0].Job) != r.job.Namespace()}
		for _, b := range bound {
			if job := r.view.state.Job(b.Job); job != nil && !job.Stopped {
				f.owner = model.NameSeenBy(r.job.Name, b.Job)
				f.left = false
			}
		}
		set(&r.bound.foreign, n.ID, f)
	}
}

// sharesWith reports whether the task and the tasks that are bound to a volume all agree to share it. A purged job
// can't agree, so at least one of those tasks must still exist, unless the volume is the host's.
func (r *request) sharesWith(bound []api.VolumeBinding, onHost bool) bool {
	accessOf := func(t *api.Task) string {
		for _, v := range api.VolumeClaims(t.Volumes) {
			if v.Source == bound[0].Volume && !v.Reads() {
				return v.Access
			}
		}
		return api.AccessSingleWriter // The task has left its data there, and agrees to nothing.
	}
	access := accessOf(r.task)
	agreed := onHost && access == api.AccessMultiWriter
	for _, b := range bound {
		job := r.view.state.Job(b.Job)
		if job == nil || job.Task(b.Task) == nil {
			continue
		}
		t := job.Task(b.Task)
		if !t.Writes(b.Volume) && slices.Contains(job.BoundVolumes(t), b.Volume) {
			continue // A task that only reads doesn't have to agree.
		}
		if !r.job.SharesWrites(access, job, accessOf(t)) {
			return false
		}
		agreed = true
	}
	return agreed
}

// ownerAdvice explains how to adopt or avoid the data of a stopped or purged job. It returns "" if there is none.
func (r *request) ownerAdvice() api.Reason {
	for _, n := range r.view.nodes {
		f := r.bound.foreign[n.ID]
		if !f.left {
			continue
		}
		if f.elsewhere || len(r.bound.taken) > 0 { // A handover is for all of a job's instances.
			return r.leftAdvice(n, f.volume, f.owner)
		}
		return reason.StoppedJobData.New(f.volume, r.view.nameOrID(n), f.owner, r.job.VolumeOwner())
	}
	return ""
}

// nameOrID returns the node's name for use in a command, or its short ID if another node has the same name. That
// happens when a machine is reinstalled.
func (v *view) nameOrID(n *api.Node) string {
	if slices.ContainsFunc(v.nodes, func(o *api.Node) bool { return o != n && o.Name == n.Name }) {
		return fmt.Sprintf("%.8s", n.ID)
	}
	return n.Name
}

// leftAdvice explains what to do about leftover data that a handover can't give to the slot. Only a node's own
// directory can be released.
func (r *request) leftAdvice(n *api.Node, volume, owner string) api.Reason {
	if v := n.Volume(volume); v == nil || v.IsConfigured() {
		return reason.LeftData.New(volume, r.view.nameOrID(n), owner)
	}
	return reason.Join(reason.LeftCopy.New(volume, r.view.nameOrID(n), owner), r.perInstanceAdvice())
}

// refusalAdvice explains what to do about api.Volume.Refuses.
func (r *request) refusalAdvice(v *api.Volume) api.Reason {
	if c := v.ContestedCopy(); c != nil {
		return reason.ChooseCopy.New(v.Name, c.NodeName, fmt.Sprintf("%.8s", c.ID))
	}
	node := cmp.Or(v.Home(), &v.Copies[0]).NodeName
	return reason.StoppedJobData.New(v.Name, node, model.NameSeenBy(r.job.Name, v.Owner), r.job.VolumeOwner())
}

// scaledDownAdvice explains how to use a volume that is reserved for a slot above the task's count. It returns "" if
// there is none.
func (r *request) scaledDownAdvice() api.Reason {
	needed := func(b api.VolumeBinding) bool {
		t := cmp.Or(r.job.Task(b.Task), r.task) // The task may have been renamed.
		return b.Job != r.job.Name || t.Name != r.task.Name || int(b.Slot) < t.Count
	}
	for node, n := range r.view.nodes {
		volume := r.bound.taken[n.ID]
		if volume == "" || !r.feasible.has(node) {
			continue
		}
		idle := r.view.volumes(node)[volume].Writers == 0
		if idle && !slices.ContainsFunc(r.view.state.VolumeBindingsOn(n.ID, volume), needed) {
			return r.leftAdvice(n, volume, r.job.Name)
		}
	}
	return ""
}

// perInstanceAdvice explains that the task has more instances than there are nodes for their volumes. It returns "" if
// that is not the problem.
func (r *request) perInstanceAdvice() api.Reason {
	if r.task.Count < 2 || r.job.Type.EveryNode() {
		return ""
	}
	for _, v := range r.task.Volumes {
		if v.Access != api.AccessSingleWriter || v.Own() {
			continue
		}
		used, free := 0, 0
		for node, n := range r.view.nodes {
			if !r.feasible.has(node) || r.bound.foreign[n.ID].left {
				continue
			}
			if r.bound.taken[n.ID] != "" || r.view.volumes(node)[v.Source].Writers > 0 {
				used++
			} else {
				free++
			}
		}
		if used > 0 && free == 0 {
			return reason.TooFewVolumes.New(v.Source)
		}
	}
	return ""
}
