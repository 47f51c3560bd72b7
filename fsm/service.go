package fsm

import (
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// AllSlots is the ServiceTarget.Slot value that selects all of a task's instances.
const AllSlots = -1

// ServiceTarget identifies the instances that a service name refers to.
type ServiceTarget struct {
	Job  string // includes the namespace
	Task string
	Slot int
}

// ParseServiceName parses a name of the form [[SLOT.]TASK.]JOB[.NAMESPACE.ns], relative to api.Zone. Task is empty if
// the name only specifies a job.
//
// The meaning of a label depends only on its position, never on which jobs exist. This way, a name can't be hijacked by
// submitting a job in another namespace.
func ParseServiceName(name string) (target ServiceTarget, ok bool) {
	const maxLabels = 5
	labels := strings.SplitN(name, ".", maxLabels)
	if slices.ContainsFunc(labels, func(l string) bool { return api.CheckName(l) != nil }) {
		return ServiceTarget{}, false
	}
	slices.Reverse(labels)
	namespace := api.DefaultNamespace
	if labels[0] == "ns" {
		if len(labels) < 3 {
			return ServiceTarget{}, false
		}
		namespace = labels[1]
		labels = labels[2:]
	}
	target = ServiceTarget{Job: api.QualifiedName(namespace, labels[0]), Slot: AllSlots}
	if len(labels) > 1 {
		target.Task = labels[1]
	}
	if len(labels) > 2 {
		target.Slot, ok = parseSlot(labels[2])
		if !ok || len(labels) > 3 {
			return ServiceTarget{}, false
		}
	}
	return target, true
}

func parseSlot(label string) (slot int, ok bool) {
	slot, err := strconv.Atoi(label)
	return slot, err == nil && strconv.Itoa(slot) == label
}

// ResolveService returns the task or slot that a name refers to. Only tasks with ports have service names. Stopped jobs
// still resolve, because a task may need to reach its dependencies while it shuts down.
func (s *Snapshot) ResolveService(name string) (target ServiceTarget, ok bool) {
	target, ok = ParseServiceName(name)
	job := s.Job(target.Job)
	if !ok || job == nil {
		return ServiceTarget{}, false
	}
	if job.Periodic != nil || job.Parameterized != nil {
		return ServiceTarget{}, false
	}
	target, task := target.In(job)
	if task == nil || len(task.Ports) == 0 || target.Slot >= job.Slots(task) {
		return ServiceTarget{}, false
	}
	return target, true
}

// In completes the result of ParseServiceName for a version of its job. The task is nil if that version has none.
func (target ServiceTarget) In(job *api.Job) (ServiceTarget, *api.Task) {
	// If JOB names a task, 0.JOB names its first instance.
	if slot, ok := parseSlot(target.Task); ok && target.Slot == AllSlots && job.Task(target.Task) == nil {
		target.Task, target.Slot = "", slot
	}
	if target.Task == "" {
		target.Task = mainTask(job)
	}
	task := job.TaskCalled(target.Task)
	if task != nil {
		target.Task = task.Name
	}
	return target, task
}

// ResolveForCallers is like ResolveService, but also finds a task that the current version has removed, or has left
// without ports, for as long as it runs. The job's other old instances need it, perhaps until a release step succeeds.
// Likewise, an alias lasts until a version without it is stable.
func (s *Snapshot) ResolveForCallers(name string) (ServiceTarget, bool) {
	if target, ok := s.ResolveService(name); ok {
		return target, true
	}
	target, ok := ParseServiceName(name)
	if !ok {
		return ServiceTarget{}, false
	}
	j := s.jobs.get(target.Job)
	if j.current() == nil || j.current().Launches() || target.Slot != AllSlots {
		return ServiceTarget{}, false
	}
	target.Task = j.recentlyCalled(target.Task)
	current := j.current().Task(target.Task)
	hasPorts := current != nil && len(current.Ports) > 0
	if !hasPorts && !s.stillServes(target) {
		return ServiceTarget{}, false
	}
	return target, true
}

// recentlyCalled returns the task that has had a name or an alias since the latest stable version, or else the label.
func (j *job) recentlyCalled(label string) string {
	for _, v := range j.versions {
		if t := v.job.TaskCalled(label); t != nil {
			return t.Name
		}
		if v.job.Stable {
			break
		}
	}
	return label
}

// HoldsName reports whether a change to an allocation may change what ResolveForCallers returns.
func (s *Snapshot) HoldsName(row *model.AllocationRow) bool {
	j := s.jobs.get(row.Job)
	own := j.version(row.Version)
	if own == nil || own.job == j.current() || len(own.job.Task(row.Task).Ports) == 0 {
		return false
	}
	now := j.current().Task(s.ServedTask(row))
	return now == nil || len(now.Ports) == 0
}

// stillServes reports whether a task has an instance with ports that should run, and has not been renamed.
func (s *Snapshot) stillServes(target ServiceTarget) (serves bool) {
	j := s.jobs.get(target.Job)
	if j.current() == nil || target.Slot != AllSlots {
		return false
	}
	task, known := j.taskHandle(target.Task)
	if !known {
		return false
	}
	rowtree.Direct(s.allocations.bySlot).Ascend(slotKey{job: j.handle, task: task}, func(k slotKey) bool {
		if k.job != j.handle || k.task != task {
			return false
		}
		if a, _ := s.allocations.get(k.id); a.wanted() {
			renamed := j.version(uint64(a.version)).job.RenamedIn(j.current(), target.Task)
			serves = renamed == nil && len(s.taskOf(&a).Ports) > 0
		}
		return !serves
	})
	return serves
}

// mainTask returns the task named after the job, falling back to the only task with ports. It returns "" if there is
// none.
func mainTask(job *api.Job) (name string) {
	if t := job.Task(api.ShortName(job.Name)); t != nil {
		return t.Name
	}
	for _, t := range job.Tasks {
		if len(t.Ports) == 0 {
			continue
		}
		if name != "" {
			return ""
		}
		name = t.Name
	}
	return name
}

// ServicePorts returns the ports on which the current version of a task is reachable.
func (s *Snapshot) ServicePorts(job, task string) []api.ServicePort {
	return ServicePortsOf(s.Job(job), task)
}

// ServicePortsOf returns a task's ports in the given job version. It returns nil if the version or the task doesn't
// exist.
func ServicePortsOf(job *api.Job, task string) (ports []api.ServicePort) {
	if job == nil || job.Task(task) == nil {
		return nil
	}
	for _, p := range job.Task(task).Ports {
		if p.Allow != nil && job.Parent != "" { // A run calls under its parent's name.
			p.Allow = append(slices.Clone(p.Allow), api.ShortName(job.Parent))
		}
		at := p.ServicePort()
		if job.IsLocalOnly(p) {
			at = 0
		}
		ports = append(ports, api.ServicePort{Label: p.Label, At: uint16(at), Allow: p.Allow,
			UDP: p.UDP(), CloseUnhealthy: p.OnUnhealthy == api.PortClose || job.Task(task).HasStandbys()})
	}
	return ports
}

// CanaryVersion returns the job version of a task's unpromoted canaries, or 0 if there are none.
func (s *Snapshot) CanaryVersion(job, task string) uint64 {
	if d := s.Deployment(job); d.Unpromoted(task) {
		return d.Version
	}
	return 0
}

// IsCanary reports whether an instance is a canary that has not been promoted.
func (s *Snapshot) IsCanary(row *model.AllocationRow) bool {
	return row.Version == s.CanaryVersion(row.Job, row.Task)
}

// ServedTask returns the task that an instance serves traffic for. This is the instance's own task, unless the current
// version of the job has renamed that task (see api.Job.RenamedIn).
func (s *Snapshot) ServedTask(row *model.AllocationRow) string {
	j := s.jobs.get(row.Job)
	if v := j.version(row.Version); v != nil {
		if t := v.job.RenamedIn(j.current(), row.Task); t != nil {
			return t.Name
		}
	}
	return row.Task
}

// SkipsDrain reports whether a stopping instance should not wait for its connections, because no other instance can
// take the new ones meanwhile. Pooled connections never close, so the wait would only prolong the outage.
//
// A task keeps its drain if it sets one, or if it has routes, whose connections close when their requests end.
func (s *Snapshot) SkipsDrain(row *model.AllocationRow) bool {
	if row.Desired != api.DesiredStop || row.Phase != api.PhaseRunning {
		return false
	}
	j := s.Job(row.Job)
	if j == nil || j.Stopped || j.Type != api.JobService {
		return false
	}
	t := j.Task(row.Task)
	if t == nil || int(row.Slot) >= j.CountOf(t) {
		return false
	}
	if t.Drain != nil || len(t.Routes) > 0 {
		return false
	}
	if j.CountOf(t) > 1 && !t.HasStandbys() {
		return false
	}
	a, _ := s.allocations.get(row.ID)
	last := true
	rowtree.Direct(s.allocations.bySlot).Ascend(slotKey{job: a.job, task: a.task}, func(k slotKey) bool {
		if k.job != a.job || k.task != a.task {
			return false
		}
		o, _ := s.allocations.get(k.id)
		last = !o.countsHealthy() || o.routing == model.RoutingStandby
		return last
	})
	return last
}
