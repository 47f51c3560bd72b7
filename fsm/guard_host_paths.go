package fsm

import (
	"slices"

	"cube/api"
)

// This part of the guard keeps a program with the files that it has written to a host path.

func (c *comparison) loseHostPath(kind api.LossKind, b api.HostBinding) {
	l := api.Loss{Kind: kind, Name: b.Source, HostPath: b.Source, Path: b.Destination,
		Data: api.VolumeData{Job: b.Job, Instance: b.Instance(), NodeID: b.NodeID, NodeName: b.NodeName}}
	if kind == api.LossSecondWriter {
		l.Name = b.NodeName
	}
	c.Losses = append(c.Losses, l)
}

// hostPaths finds the paths that a job would no longer see in their place, or that would get a second instance.
func (c *comparison) hostPaths(old, next *api.Job) {
	all := c.before.hostBindingsOfJob(next.Name)
	for _, b := range all {
		task := c.before.writerOfHostPath(next, b)
		switch p, _ := task.WrittenHostPath(b.Source); {
		case b.Unused:
		case p != b.HostPath:
			c.loseHostPath(api.LossUnmounted, b)
		case runsSeveral(task) && wroteAlone(old, b, all):
			c.loseHostPath(api.LossSplit, b)
		}
	}
}

// renamedHostPaths finds the paths that a new job has written to under its former name.
func (c *comparison) renamedHostPaths(j *api.Job, submission *RegisterJobs) {
	if c.before.currentJob(j.Name) != nil || len(c.before.hostBindingsOfJob(j.Name)) > 0 {
		return
	}
	for _, b := range c.before.AllHostBindings() {
		writes := func(t *api.Task) bool { return slices.Contains(j.BoundHostPaths(t, nil), b.HostPath) }
		origin := api.VolumeBinding{Job: b.Job, Use: api.VolumeUse{File: b.File, Set: b.Set}}
		if !b.Unused && submission.cameFrom(j, origin) && slices.ContainsFunc(j.Tasks, writes) {
			c.loseHostPath(api.LossRenamed, b)
		}
	}
}

// runsSeveral reports whether a task can have several instances at once, if only during an update.
func runsSeveral(t *api.Task) bool {
	return highestCount(t) > 1 || t.Update.Canary > 0 || t.Update.Order == api.OrderStartFirst
}

// wroteAlone reports whether a binding's task has only had one instance. The job may be nil.
func wroteAlone(j *api.Job, b api.HostBinding, all []api.HostBinding) bool {
	if j != nil && j.Task(b.Task) != nil && runsSeveral(j.Task(b.Task)) {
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
		c.loseHostPath(api.LossReleased, b)
		// A removal must be able to revoke a machine that is still on.
		_, remains := c.after.nodes.get(b.NodeID)
		if remains && !c.before.controls(b.NodeID) && !asked[b.NodeID] {
			asked[b.NodeID] = true
			c.loseHostPath(api.LossSecondWriter, b)
		}
	}
}
