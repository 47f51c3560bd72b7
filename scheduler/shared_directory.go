package scheduler

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

func (r *request) requireSharedDirectory(m api.VolumeRequest) {
	job := r.job
	r.addFixed(fmt.Sprintf("shared %s %t %s %s", job.Namespace(), job.NoHost, m.Source, m.Access),
		filter{Filter: api.Filter{Kind: api.FilterShared, Name: m.Source}},
		func(n *api.Node) bool { return n.LacksSharedDirectory(job, &m) == "" },
		func(n *api.Node) api.Reason { return n.LacksSharedDirectory(job, &m) })
}

// awaitedLock returns the lock that a new instance has to wait for, or nil. The lock is not a filter. Updates and
// drains use the filters to check whether an instance would fit after its predecessor has stopped and freed the lock.
func (r *request) awaitedLock() *api.WriteLock {
	for _, directory := range r.task.LockedDirectories() {
		for _, l := range slices.Concat(r.view.state.WriteLocks(), r.view.newLocks) {
			if l.Directory == directory {
				return &l
			}
		}
	}
	return nil
}

func (r *request) takeLocks(n *api.Node) {
	for _, directory := range r.task.LockedDirectories() {
		r.view.newLocks = append(r.view.newLocks,
			api.WriteLock{Directory: directory, Job: r.job.Name, NodeID: n.ID, NodeName: n.Name})
	}
}

// waitingForLock returns a copy of r that explains the wait for a lock, and what the user can do about it.
func (r *request) waitingForLock(l *api.WriteLock) (_ *request, advice api.Reason) {
	q := *r
	q.feasible = newBitmap(len(r.view.nodes))
	q.fixed = append([]filter{{
		Filter: api.Filter{Kind: api.FilterWriteLock, Name: l.Directory},
		passes: q.feasible.has,
		seen:   func(int) api.Reason { return reason.WriteLocked.New(l.Directory, l.NodeName) },
	}}, r.fixed...)
	switch {
	case !reconnecting(r.view.node(l.NodeID)):
		advice = reason.LostWriter.New(l.Directory, l.NodeName, r.view.lostNode(l.NodeID, l.NodeName))
	case l.Job != "" && l.Job != r.job.Name:
		advice = reason.OtherWriter.New(l.Directory, model.NameSeenBy(r.job.Name, l.Job))
	}
	return &q, advice
}

// migrate returns the task's migrate block, with the order that its shared directories allow. While a deployment is on
// hold, a drain also moves instances of the version before.
func (r *request) migrate() api.Migrate {
	m := r.task.Migrate
	previousLocks := r.before != nil && len(r.before.task.LockedDirectories()) > 0
	if len(r.task.LockedDirectories()) > 0 || previousLocks {
		m.Order = api.OrderStopFirst
	}
	return m
}
