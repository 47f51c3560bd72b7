package fsm

import (
	"cmp"
	"slices"

	"cube/api"
)

// This part of the guard keeps a program with the files that it has written to a host path.

// loseHostPath completes and adds a loss.
func (c *comparison) loseHostPath(b api.VolumeBinding, l api.Loss) {
	l.HostPath = b.Volume
	l.Name = cmp.Or(l.Name, b.Volume)
	l.Data = api.VolumeData{Job: b.Job, Instance: b.Instance(), NodeID: b.NodeID, NodeName: b.NodeName}
	c.Losses = append(c.Losses, l)
}

// hostPaths is like mounts and imageVolumes. It also finds the paths that would get a second instance.
func (c *comparison) hostPaths(old, next *api.Job) {
	all := c.before.hostBindingsOfJob(next.Name)
	for _, b := range all {
		if b.Unused {
			continue
		}
		task := c.before.writerOfHostPath(next, b)
		c.imageVolume(b.AsVolume(), old, task)
		c.paths(b.AsVolume(), mountOfHostPath(next, task, b.Source))
		if task != nil && runsSeveral(task) && c.before.wroteAlone(old, b, all) {
			c.loseHostPath(b.AsVolume(), api.Loss{Kind: api.LossSplit})
		}
	}
}

// renamedHostPaths finds the paths that a new job has written to under its former name.
func (c *comparison) renamedHostPaths(j *api.Job, submission *RegisterJobs) {
	if c.before.currentJob(j.Name) != nil || len(c.before.hostBindingsOfJob(j.Name)) > 0 {
		return
	}
	for _, b := range c.before.AllHostBindings() {
		writes := func(t *api.Task) bool { return len(j.HostBindingsOf(t, []api.HostBinding{b})) > 0 }
		if !b.Unused && submission.cameFrom(j, b.AsVolume()) && slices.ContainsFunc(j.Tasks, writes) {
			c.loseHostPath(b.AsVolume(), api.Loss{Kind: api.LossRenamed})
		}
	}
}

// runsSeveral reports whether a task can have several instances at once, if only during an update.
func runsSeveral(t *api.Task) bool {
	return highestCount(t) > 1 || t.Update.Canary > 0 || t.Update.Order == api.OrderStartFirst
}

// wroteAlone reports whether a binding's task has only had one instance. The job may be nil.
func (t *tables) wroteAlone(j *api.Job, b api.HostBinding, all []api.HostBinding) bool {
	if task := t.writerOfHostPath(cmp.Or(j, &api.Job{}), b); task != nil && runsSeveral(task) {
		return false
	}
	return !slices.ContainsFunc(all, func(o api.HostBinding) bool {
		return o.Slot > 0 && o.Task == b.Task && o.Source == b.Source
	})
}

// hostReleases finds the bindings that have ended, with their node or without it.
func (c *comparison) hostReleases() {
	asked := map[string]bool{}
	for _, b := range c.before.AllHostBindings() {
		if _, stays := c.after.hostBindings.Get(b); stays || b.Unused {
			continue
		}
		c.loseHostPath(b.AsVolume(), api.Loss{Kind: api.LossReleased})
		// A removal must be able to revoke a machine that is still on.
		_, remains := c.after.nodes.get(b.NodeID)
		if remains && !c.before.controls(b.NodeID) && !asked[b.NodeID] {
			asked[b.NodeID] = true
			c.loseHostPath(b.AsVolume(), api.Loss{Kind: api.LossSecondWriter, Name: b.NodeName})
		}
	}
}
