package instance

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// Policy holds the task or hook settings that drive an allocation's lifecycle. It is nil until the job spec has
// arrived. Policies are shared and must not be modified.
type Policy struct {
	Restart          api.Restart
	Batch            bool // If Batch is set, an instance that exits with code 0 is complete.
	MayComplete      bool // the same for a task of a service
	HasDependencies  bool
	HealthAwaited    bool // other tasks start once this one is healthy
	RunsOnce         bool // never restarted: a hook, a one-off job, or a ScheduledRun
	ScheduledRun     bool // see api.Job.RunsOnce; the servers replace it if it could not start
	HasInputs        bool // see hasInputs
	Exclusive        bool // a second copy of an instance could do harm
	IsRelease        bool // it is the one-off job of a release step
	HasData          bool // it writes to a volume or a path on this node
	RoutesEarly      bool // see model.RoutingEarly
	CreatedVolumes   int  // how many of its volumes a node creates if it lacks them
	Checks           []api.Check
	DefaultChecks    bool          // Checks comes from api.Task.DefaultChecks.
	MinHealthy       time.Duration // see api.Update and api.Task.Move
	Memory           int64         // memory limit in MiB; 0 if there is none
	ShutdownDelay    time.Duration
	Drain            time.Duration  // see api.Task.DrainTimeout
	MaxRun           time.Duration  // 0 means no limit
	StopDisconnected time.Duration  // how long an instance may keep running on a disconnected node; 0 means forever
	Hooks            []api.TaskPart // Hooks are listed in the order they appear in the task file.

	needsServer       reason.Plain // see State.NeedsServer
	WithDefaultChecks *Policy      // the variant for instances with real sockets; nil if it would be the same
	withoutImageCheck *Policy      // the variant for an image without a HEALTHCHECK; nil unless the task asks for that
}

// isOneOff reports whether the instance is neither restarted nor replaced, even if it could not start.
func (p *Policy) isOneOff() bool { return p.RunsOnce && !p.ScheduledRun }

// shutdownDelay returns how long an instance keeps running after a stop was requested.
func (p *Policy) shutdownDelay() time.Duration {
	if p == nil {
		return 0
	}
	return p.ShutdownDelay
}

// NewPolicy returns the policy for a task's instances. Set moved if they replace instances on other nodes.
func NewPolicy(j *api.Job, t *api.Task, moved bool) *Policy {
	p := &Policy{
		Restart: t.Restart, Batch: j.Type.Completes(), Checks: t.Checks, MinHealthy: t.Update.MinHealthyTime,
		Memory:        t.Resources.MemoryLimit(),
		ShutdownDelay: t.ShutdownDelay, MaxRun: t.MaxRunDuration, StopDisconnected: t.Disconnect.StopOnClientAfter,
		Hooks: t.Parts, HasInputs: hasInputs(t), Drain: t.DrainTimeout(), needsServer: needsServer(j, t),
	}
	p.ScheduledRun = j.RunsOnce(t)
	p.RunsOnce = p.ScheduledRun || j.OneOff != nil
	p.Exclusive = p.RunsOnce || writesTo(t.Mounts()) || !t.Disconnect.IsZero()
	// The extra status update is only worth its Raft write if there may be no other instance to take the traffic.
	servesTraffic := j.Type == api.JobService && len(t.Ports) > 0
	p.RoutesEarly = servesTraffic && (t.Count == 1 || t.HasStandbys())
	if moved {
		p.MinHealthy, _ = t.MigrateTimes()
	}
	p.HasData = writesTo(t.Volumes) || len(t.WrittenHostPaths()) > 0
	for _, v := range t.Volumes {
		if v.CreatesIfMissing() {
			p.CreatedVolumes++
		}
	}
	p.IsRelease = j.OneOff != nil && !j.IsConsole() && j.StandbyRun() == nil
	p.MayComplete = j.MayComplete(t)
	p.HasDependencies = len(t.DependsOn) > 0
	p.HealthAwaited = j.Awaited(t.Name, api.DependHealthy)
	if t.HasImageCheck() {
		p.Checks = nil
	}
	if checks := t.DefaultChecks(j.Type); len(checks) > 0 {
		checked := *p
		checked.Checks = checks
		checked.DefaultChecks = true
		p.WithDefaultChecks = &checked
	}
	if t.HasImageCheck() {
		return p.withImageCheck(t.Checks)
	}
	return p
}

// needsServer returns why a node can't start the task's instances on its own, or "" if it can. The servers may have
// replaced an instance while its machine was off, so a second copy must be harmless.
func needsServer(j *api.Job, t *api.Task) reason.Plain {
	switch {
	case j.Type.Completes() || j.OneOff != nil || j.MustComplete(t):
		return reason.OfflineBatch
	case writesTo(t.Mounts()):
		return reason.OfflineVolume
	case t.Confidential():
		return reason.OfflineSecret
	case !t.Disconnect.IsZero():
		return reason.OfflineDisconnect
	}
	return ""
}

func writesTo(volumes []api.VolumeRequest) bool {
	return slices.ContainsFunc(volumes, func(v api.VolumeRequest) bool { return !v.Reads() })
}

// hasInputs reports whether any of the task's containers has secrets, sensitive values or templates.
func hasInputs(t *api.Task) bool {
	return t.Confidential() || len(t.Templates) > 0 ||
		slices.ContainsFunc(t.Parts, func(p api.TaskPart) bool { return len(p.Templates) > 0 })
}

// startPeriod returns for how long after the instance's start the given failure of a check is ignored.
func (p *Policy) startPeriod(c *api.Check, failure string) time.Duration {
	if r, _ := reason.As(failure); p.DefaultChecks && model.ListensElsewhere(r) {
		return min(c.StartPeriod, elsewhereGrace)
	}
	return c.StartPeriod
}

func (p *Policy) hasHooks() bool { return p != nil && len(p.Hooks) > 0 }

// HookKind returns the kind of the named hook, or "" if it is unknown.
func (p *Policy) HookKind(name string) api.PartKind {
	if p != nil {
		for i := range p.Hooks {
			if p.Hooks[i].Name == name {
				return p.Hooks[i].Kind
			}
		}
	}
	return ""
}

// Hook returns the policy for the named hook.
func (p *Policy) Hook(name string) *Policy {
	if p == nil {
		return nil
	}
	for i := range p.Hooks {
		h := &p.Hooks[i]
		if h.Name != name {
			continue
		}
		if h.Kind == api.KindSidecar {
			restart := p.Restart
			if p.ScheduledRun { // Restarting a sidecar doesn't repeat the run.
				restart = api.DefaultBatchRestart()
			}
			restart.Condition = "" // A sidecar runs for as long as the main container does.
			return &Policy{Restart: restart, Batch: p.Batch, Memory: h.Resources.MemoryLimit()}
		}
		return &Policy{RunsOnce: true, Batch: true, Memory: h.Resources.MemoryLimit(), MaxRun: h.Timeout}
	}
	return &Policy{RunsOnce: true, Batch: true} // the hook is from an older job version and just needs to be stopped
}
