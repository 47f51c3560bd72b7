package fsm

import (
	"cmp"
	"slices"

	"cube/api"
)

// This part of the guard protects the files that a program has written to a host path.

// loseHostPath completes and adds a loss.
func (c *comparison) loseHostPath(b api.VolumeBinding, l api.Loss) {
	l.HostPath = b.Volume
	l.Name = cmp.Or(l.Name, b.Volume)
	l.Data = api.VolumeData{Job: b.Job, Instance: b.Instance(), NodeID: b.NodeID, NodeName: b.NodeName}
	c.Losses = append(c.Losses, l)
}

// hostPaths runs the checks of mounts and imageVolumes on the host paths that a job's slots are bound to.
func (c *comparison) hostPaths(old, next *api.Job) {
	for _, b := range c.before.hostBindingsOfJob(next.Name) {
		if b.Unused {
			continue
		}
		task := c.before.writerOfHostPath(next, b)
		taskGone := old != nil && next.Task(b.Task) == nil
		if task == nil && taskGone {
			task = c.before.writerUnderOtherName(old, next, b)
		}
		c.imageVolume(b.AsVolume(), old, task)
		c.paths(b.AsVolume(), mountOfHostPath(next, task, b.Source))
	}
}

// writerUnderOtherName is like writerOfHostPath after a restore of the cluster has undone the renaming of a task. The
// directory is then bound under both names, and the job has only one of them.
func (t *tables) writerUnderOtherName(old, next *api.Job, b api.HostBinding) *api.Task {
	for _, o := range t.hostBindingsOfJob(b.Job) {
		sameDirectory := o.Slot == b.Slot && o.NodeID == b.NodeID && o.Source == b.Source
		if !sameDirectory {
			continue
		}
		if old.Task(o.Task) != nil && old.Task(b.Task) != nil {
			continue // The job has both names, so these are two tasks.
		}
		if task := t.writerOfHostPath(next, o); task != nil {
			return task
		}
	}
	return nil
}

// hostSplits finds the paths to which several instances of a task would write for the first time.
func (c *comparison) hostSplits(next *api.Job) {
	for _, task := range next.Tasks {
		for _, p := range next.BoundHostPaths(task, nil) {
			becomesSeveral := runsSeveral(task) && !c.before.hasSeveralWriters(next.Name, task, p.Source)
			if becomesSeveral && c.before.keepsFiles(next.Name, p) {
				c.loseHostPath(api.VolumeBinding{Job: next.Name, Task: task.Name, Volume: p.Source},
					api.Loss{Kind: api.LossSplit})
			}
		}
	}
}

// keepsFiles reports whether a host path may hold the job's files. It may if a slot of the job is bound to it.
// Otherwise, it may unless some node knows the path as a socket, a device or a shared directory.
func (t *tables) keepsFiles(job string, p api.HostPath) bool {
	bound := func(b api.HostBinding) bool { return b.Source == p.Source }
	if slices.ContainsFunc(t.hostBindingsOfJob(job), bound) {
		return true
	}
	for _, n := range t.nodes.rows.Items() {
		if !n.node.KeepsFilesAt(p.Source) {
			return false
		}
	}
	return true
}

// renamedHostPaths finds the paths that a new job has written to under its former name.
func (c *comparison) renamedHostPaths(j *api.Job, submission *RegisterJobs) {
	if c.before.currentJob(j.Name) != nil || len(c.before.hostBindingsOfJob(j.Name)) > 0 {
		return
	}
	for _, b := range c.before.AllHostBindings() {
		if b.Unused || !submission.cameFrom(j, b.AsVolume()) {
			continue
		}
		writes := func(t *api.Task) bool { return len(j.HostBindingsOf(t, []api.HostBinding{b})) > 0 }
		if slices.ContainsFunc(j.Tasks, writes) {
			c.loseHostPath(b.AsVolume(), api.Loss{Kind: api.LossRenamed})
		}
	}
}

// runsSeveral reports whether a task can have several instances at once, if only during an update.
func runsSeveral(t *api.Task) bool {
	return highestCount(t) > 1 || t.Update.Canary > 0 || t.Update.Order == api.OrderStartFirst
}

// hasSeveralWriters reports whether several instances of a task were already allowed to write to a host path. The task
// may have had another name then.
func (t *tables) hasSeveralWriters(job string, task *api.Task, source string) bool {
	current := cmp.Or(t.currentJob(job), &api.Job{})
	was := writerOf(current, api.VolumeBinding{Task: task.Name, Volume: source})
	if was != nil && runsSeveral(was) && len(was.UseOf(source).Mounts) > 0 {
		return true
	}
	if was != nil && was.Count != 0 {
		return false
	}
	return slices.ContainsFunc(t.hostBindingsOfJob(job), func(b api.HostBinding) bool {
		return b.Slot > 0 && b.Source == source
	})
}

// hostReleases finds the host bindings that have ended, whether or not their node was removed too.
func (c *comparison) hostReleases() {
	asked := map[string]bool{}
	for _, b := range c.before.AllHostBindings() {
		if _, stays := c.after.hostBindings.Get(b); stays || b.Unused {
			continue
		}
		c.loseHostPath(b.AsVolume(), api.Loss{Kind: api.LossReleased})
		// Don't report a second writer for a removed node. A user must be able to remove a machine that is still on.
		_, remains := c.after.nodes.get(b.NodeID)
		outOfReach := remains && !c.before.controls(b.NodeID)
		if outOfReach && !asked[b.NodeID] {
			asked[b.NodeID] = true
			c.loseHostPath(b.AsVolume(), api.Loss{Kind: api.LossSecondWriter, Name: b.NodeName})
		}
	}
}
