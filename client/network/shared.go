package network

import (
	"time"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/core/runner"
)

// sharing maps the allocations that use another task's network to the container that they last joined.
type sharing map[api.ID]string

// SharingFeature runs a task in the network of another; see api.Task.NetworkOwner. A network ends with its container,
// so the task restarts when the other has.
func SharingFeature() *runner.Feature {
	s := sharing{}
	return &runner.Feature{Changed: wakeSharers, MayStart: mayJoin, Starting: s.join, Advance: s.follow,
		Forgotten: func(_ *runner.Loop, id api.ID) { delete(s, id) }}
}

// ownerName returns the job and the task whose network an allocation uses. The task is "" if it has its own.
func ownerName(r *runner.Loop, a *instance.Allocation) (job, task string) {
	t := r.Task(a)
	switch {
	case t == nil:
		return "", ""
	case r.Job(a).OneOff != nil:
		return r.Job(a).Parent, t.NetworkOwner()
	default:
		return a.Job(), t.NetworkOwner()
	}
}

// ownerOf returns the newest running instance of that task, or nil.
func ownerOf(r *runner.Loop, a *instance.Allocation) (owner *instance.Allocation) {
	job, task := ownerName(r, a)
	if task == "" {
		return nil
	}
	for o := range r.Allocations() {
		sameTask := o.Job() == job && o.Task() == task
		if !sameTask || o.Stage() != instance.StageRunning {
			continue
		}
		if t := r.Task(o); t == nil || len(t.Networks) == 0 {
			continue // An earlier version may be in the node's network.
		}
		if owner == nil || o.ID() > owner.ID() {
			owner = o
		}
	}
	return owner
}

func wakeSharers(r *runner.Loop, changed *instance.Allocation) {
	if j := r.Job(changed); j == nil || !j.Together {
		return
	}
	for a := range r.Allocations() {
		if job, task := ownerName(r, a); job == changed.Job() && task == changed.Task() {
			r.MarkDirty(a)
		}
	}
}

// mayJoin is false while a pending instance waits for the owner of its network. It never delays a poststop hook, which
// would hold up the stop. The hook fails instead.
func mayJoin(r *runner.Loop, a *instance.Allocation) bool {
	_, task := ownerName(r, a)
	return task == "" || a.Stage() != instance.StagePending || ownerOf(r, a) != nil
}

func (s sharing) join(r *runner.Loop, request *launch.Request) {
	if owner := ownerOf(r, r.Allocation(request.Main.ID)); owner != nil {
		request.NetworkOf = owner.Instance().Data
		if request.Instance.Part == "" {
			s[request.Main.ID] = request.NetworkOf
		}
	}
}

func (s sharing) follow(r *runner.Loop, a *instance.Allocation, p *instance.Policy, _ time.Time) {
	owner := ownerOf(r, a)
	if owner == nil || a.Stage() != instance.StageRunning {
		return
	}
	if p == nil || p.RunsOnce {
		return
	}
	joined, known := s[a.ID()]
	replaced := joined != owner.Instance().Data
	if !known { // The agent has restarted, so only the start times can tell.
		replaced = owner.Status().StartedAt > a.Status().StartedAt
	}
	if replaced {
		r.Step(a, instance.NetworkReplaced{Owner: owner.Task()})
	}
}
