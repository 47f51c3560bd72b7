package api

import "slices"

// Evicts reports whether jobs of type t must be evicted from the node now. Services are evicted first. Batch instances
// have until the deadline to finish. System jobs are evicted last, or not at all if IgnoreSystem is set.
func (n *Node) Evicts(t JobType) bool {
	d := n.Drain
	switch {
	case !d.Active() || !d.Drains(t):
		return false
	case d.Stage == DrainForced || t == JobService:
		return true
	}
	return t == JobSystem && d.Stage == DrainSystem
}

// Drains reports whether the drain applies to jobs of type t.
func (d *Drain) Drains(t JobType) bool {
	return !d.IgnoreSystem || t != JobSystem && t != JobSysbatch
}

// AwaitsReboot reports whether the node's drain ends when its machine next boots.
func (n *Node) AwaitsReboot() bool { return n.Drain != nil && n.Drain.Reboot }

// KeepsForReboot reports whether the drain leaves the task's instances on the node, because they can't run anywhere
// else and the node will be back soon. j is the version that the instances run.
func (n *Node) KeepsForReboot(j *Job, task string) bool {
	if !n.AwaitsReboot() || j == nil || j.Type != JobService || j.Task(task) == nil {
		return false
	}
	return slices.ContainsFunc(j.BoundVolumes(j.Task(task)), func(name string) bool {
		v := n.Volume(name)
		return v == nil || !v.Shared
	})
}
