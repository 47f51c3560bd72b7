package client

import (
	"slices"

	"cube/api"
	"cube/client/driver"
	"cube/client/instance"
	"cube/internal/lib/rpc"
)

// specKey identifies a job version.
type specKey struct {
	Job     string
	Version uint64
}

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
func (r *runner) spec(a *instance.Allocation) *spec {
	sp := r.specs[specKey{a.Job(), a.Version()}]
	if sp != nil && sp.ofOrphans[a.ID()] != nil {
		return sp.ofOrphans[a.ID()]
	}
	return sp
}

// addSpec stores a job version received from a server. After a snapshot restore, the servers use the later version
// numbers again, so it may take the place of another one.
func (r *runner) addSpec(s *rpc.JobSpec) {
	key := specKey{s.Job, s.Version}
	sp := r.specs[key]
	job, err := r.c.cfg.DecodeJob(s.Body)
	if sp == nil || sp.err != nil || err == nil && !job.SubmittedAt.Equal(sp.job.SubmittedAt) {
		if err != nil {
			r.log.Error("failed to decode job", "job", s.Job, "version", s.Version, "error", err)
		}
		sp = &spec{job: job, err: err, ofOrphans: r.stopOrphansOf(key)}
		r.specs[key] = sp
	}
	if r.save != nil && !sp.saved {
		sp.saved = true
		r.unsaved.setSpec(key, s.Body)
	}
}

// stopOrphansOf stops the orphans of a version, which state.db is about to forget. It returns what each of them runs.
func (r *runner) stopOrphansOf(key specKey) map[api.ID]*spec {
	if r.specs[key] == nil {
		return nil
	}
	specs := map[api.ID]*spec{}
	for _, a := range r.allocs {
		if a.IsOrphan() && key == (specKey{a.Job(), a.Version()}) {
			specs[a.ID()] = r.spec(a)
			r.stopOrphans([]*instance.Allocation{a})
		}
	}
	return specs
}

// policy returns the policy for the named task, or nil if the task is unknown. The "moved" flag means that the instance
// is replacing one on another node. Only the runner may call this method.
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
		i *= 2
		if moved {
			i++
		}
		if s.policies[i] == nil {
			s.policies[i] = instance.NewPolicy(s.job, t, moved)
		}
		return s.policies[i]
	}
	return nil
}

func (r *runner) policy(a *instance.Allocation) *instance.Policy {
	p := r.spec(a).policy(a.Task(), a.Moved())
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

// writesTo reports whether the allocation, with its sidecars and hooks, may have write access to the volume.
func (r *runner) writesTo(a *instance.Allocation, volume string) bool {
	writes := func(v api.VolumeRequest) bool { return v.Source == volume && !v.Reads() }
	t := r.spec(a).task(a.Task())
	return !a.Ended() && (t == nil || slices.ContainsFunc(t.Volumes, writes))
}
