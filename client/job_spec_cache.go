package client

import (
	"time"

	"cube/api"
	"cube/client/driver"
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

	// policies caches the results of spec.policy. Each task has one entry for regular instances and one for migrated
	// instances.
	policies []*policy
}

// task returns the named task, or nil if it does not exist.
func (s *spec) task(name string) *api.Task {
	if s == nil || s.job == nil {
		return nil
	}
	return s.job.Task(name)
}

// spec returns the allocation's job version, or nil if it has not been received yet.
func (r *runner) spec(a *allocation) *spec { return r.specs[specKey{a.Job, a.Version}] }

// addSpec stores a job version received from a server.
func (r *runner) addSpec(s *api.JobSpec) {
	key := specKey{s.Job, s.Version}
	sp := r.specs[key]
	if sp == nil || sp.err != nil {
		job, err := r.c.cfg.DecodeJob(s.Body)
		if err != nil {
			r.log.Error("failed to decode job", "job", s.Job, "version", s.Version, "error", err)
		}
		sp = &spec{job: job, err: err}
		r.specs[key] = sp
	}
	if r.save != nil && !sp.saved {
		sp.saved = true
		r.unsaved.setSpec(key, s.Body)
	}
}

// policy holds the task or hook settings that drive an allocation's lifecycle. It is nil until the job spec has
// arrived. Policies are shared and must not be modified.
type policy struct {
	Restart          api.Restart
	Batch            bool // If Batch is set, an instance that exits with code 0 is complete.
	RunsOnce         bool // RunsOnce is set for hooks and one-off jobs, which are never restarted.
	HasInputs        bool // see hasInputs
	RoutesEarly      bool // see api.RoutingEarly
	Checks           []api.Check
	DefaultChecks    bool          // Checks comes from api.Task.DefaultChecks.
	MinHealthy       time.Duration // see api.Update and api.Task.Move
	Memory           int64         // memory limit in MiB
	ShutdownDelay    time.Duration
	Drain            time.Duration  // see api.Task.DrainTimeout
	MaxRun           time.Duration  // 0 means no limit
	StopDisconnected time.Duration  // how long an instance may keep running on a disconnected node; 0 means forever
	Hooks            []api.TaskPart // Hooks are listed in the order they appear in the task file.

	withDefaultChecks *policy // the variant for instances with real sockets; nil if it would be the same
}

// shutdownDelay returns how long an instance keeps running after a stop was requested.
func (p *policy) shutdownDelay() time.Duration {
	if p == nil {
		return 0
	}
	return p.ShutdownDelay
}

// policy returns the policy for the named task, or nil if the task is unknown. The "moved" flag means that the instance
// is replacing one on another node. Only the runner may call this method.
func (s *spec) policy(task string, moved bool) *policy {
	if s == nil || s.job == nil {
		return nil
	}
	if s.policies == nil {
		s.policies = make([]*policy, 2*len(s.job.Tasks))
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
			s.policies[i] = newPolicy(s.job, t, moved)
		}
		return s.policies[i]
	}
	return nil
}

func newPolicy(j *api.Job, t *api.Task, moved bool) *policy {
	p := &policy{
		Restart: t.Restart, Batch: j.Type.Completes(), Checks: t.Checks, MinHealthy: t.Update.MinHealthyTime,
		Memory:        t.Resources.MemoryLimit(),
		ShutdownDelay: t.ShutdownDelay, MaxRun: t.MaxRunDuration, StopDisconnected: t.Disconnect.StopOnClientAfter,
		Hooks: t.Parts, HasInputs: hasInputs(t), Drain: t.DrainTimeout(), RunsOnce: j.OneOff != nil,
	}
	// The extra status update is only worth its Raft write if there may be no other instance to take the traffic.
	p.RoutesEarly = j.Type == api.JobService && len(t.Ports) > 0 && (t.Count == 1 || t.HasStandbys())
	if moved {
		p.MinHealthy, _ = t.MigrateTimes()
	}
	if checks := t.DefaultChecks(j.Type); len(checks) > 0 {
		checked := *p
		checked.Checks = checks
		checked.DefaultChecks = true
		p.withDefaultChecks = &checked
	}
	return p
}

func (r *runner) policy(a *allocation) *policy {
	p := r.spec(a).policy(a.Task, a.Moved)
	if p == nil || p.withDefaultChecks == nil {
		return p
	}
	if d := r.drivers[a.Driver]; d != nil {
		if _, ok := d.Driver.(driver.SocketLister); !ok {
			return p
		}
	}
	return p.withDefaultChecks
}
