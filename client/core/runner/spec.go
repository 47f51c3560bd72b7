package runner

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/instance"
	"cube/client/core/state"
	"cube/client/driver"
	"cube/internal/protocol/rpc"
)

// spec is a job version. It is shared by all allocations of that version.
type spec struct {
	job   *api.Job // nil if decoding failed
	err   error    // decoding error
	saved bool     // persisted in state.db
	// ofOrphans has the versions that had this number before a snapshot was restored, for the instances that run them.
	ofOrphans map[api.ID]*spec

	// policies caches the results of spec.policy. Each task has one entry for regular instances and one for migrated
	// instances.
	policies []*instance.Policy
}

// task returns the named task, or nil if it does not exist.
func (s *spec) task(name string) *api.Task {
	if s == nil || s.job == nil {
		return nil
	}
	return s.job.Task(name)
}

// spec returns the allocation's job version, or nil if it has not been received yet.
func (r *Loop) spec(a *instance.Allocation) *spec {
	key := state.SpecKey{Job: a.Job(), Version: a.Version()}
	if r.lastSpec == nil || key != r.lastKey {
		r.lastKey, r.lastSpec = key, r.specs[key]
	}
	sp := r.lastSpec
	if sp != nil && sp.ofOrphans[a.ID()] != nil {
		return sp.ofOrphans[a.ID()]
	}
	return sp
}

// setSpec stores a job version, or deletes it if sp is nil.
func (r *Loop) setSpec(key state.SpecKey, sp *spec) {
	r.lastSpec = nil
	if sp == nil {
		delete(r.specs, key)
		return
	}
	r.specs[key] = sp
}

// Job returns the allocation's job version, or nil if it has not arrived or can't be decoded. Don't modify it.
func (r *Loop) Job(a *instance.Allocation) *api.Job {
	if sp := r.spec(a); sp != nil {
		return sp.job
	}
	return nil
}

// Task returns the allocation's task, or nil if it is unknown. Don't modify it.
func (r *Loop) Task(a *instance.Allocation) *api.Task {
	return r.spec(a).task(a.Task()).ForSlot(a.Slot())
}

// addSpec stores a job version received from a server. After a snapshot restore, the servers use the later version
// numbers again, so it may take the place of another one.
func (r *Loop) addSpec(s *rpc.JobSpec) {
	key := state.SpecKey{Job: s.Job, Version: s.Version}
	sp := r.specs[key]
	job, err := r.cfg.DecodeJob(s.Body)
	known := sp != nil && sp.err == nil
	numberReused := known && err == nil && !job.SubmittedAt.Equal(sp.job.SubmittedAt)
	if !known || numberReused {
		if err != nil {
			r.cfg.Log.Error("failed to decode job", "job", s.Job, "version", s.Version, "error", err)
		}
		sp = &spec{job: job, err: err, ofOrphans: r.stopOrphansOf(key)}
		r.setSpec(key, sp)
	}
	if r.cfg.Saver != nil && !sp.saved {
		sp.saved = true
		r.unsaved.SetSpec(key, s.Body)
	}
}

// stopOrphansOf stops the orphans of a version, which state.db is about to forget. It returns what each of them runs.
func (r *Loop) stopOrphansOf(key state.SpecKey) map[api.ID]*spec {
	if r.specs[key] == nil {
		return nil
	}
	specs := map[api.ID]*spec{}
	for _, a := range r.allocs {
		if a.IsOrphan() && key == (state.SpecKey{Job: a.Job(), Version: a.Version()}) {
			specs[a.ID()] = r.spec(a)
			r.Step(a, instance.Stop{Reason: reason.Orphan.New()})
		}
	}
	return specs
}

// policy returns the policy for the named task, or nil if the task is unknown. The "moved" flag means that the instance
// is replacing one on another node.
func (s *spec) policy(task string, moved bool) *instance.Policy {
	if s == nil || s.job == nil {
		return nil
	}
	if s.policies == nil {
		s.policies = make([]*instance.Policy, 2*len(s.job.Tasks))
	}
	for i, t := range s.job.Tasks {
		if t.Name != task {
			continue
		}
		entry := 2 * i
		if moved {
			entry++
		}
		if s.policies[entry] == nil {
			s.policies[entry] = instance.NewPolicy(s.job, t, moved)
		}
		return s.policies[entry]
	}
	return nil
}

// Policy returns the settings of the allocation's lifecycle, or nil if its task is unknown.
func (r *Loop) Policy(a *instance.Allocation) *instance.Policy {
	p := r.spec(a).policy(a.Task(), a.Moved()).ForImage(a)
	if p == nil || p.WithDefaultChecks == nil {
		return p
	}
	if d := r.drivers[a.Driver()]; d != nil {
		if _, ok := d.Driver.(driver.SocketLister); !ok {
			return p
		}
	}
	return p.WithDefaultChecks
}

// WritesTo reports whether the allocation, with its sidecars and hooks, may have write access to the volume.
func (r *Loop) WritesTo(a *instance.Allocation, volume string) bool {
	writes := func(v api.VolumeRequest) bool { return v.Source == volume && !v.Reads() }
	if a.Ended() {
		return false
	}
	t := r.Task(a)
	return t == nil || slices.ContainsFunc(t.Mounts(), writes)
}
