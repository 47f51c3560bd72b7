package fsm

import (
	"slices"
	"strconv"
	"strings"

	"cube/api"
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
		if target.Slot, ok = parseSlot(labels[2]); !ok || len(labels) > 3 {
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
	if !ok || job == nil || job.Periodic != nil || job.Parameterized != nil {
		return ServiceTarget{}, false
	}
	// If JOB names a task, 0.JOB names its first instance.
	if slot, ok := parseSlot(target.Task); ok && target.Slot == AllSlots && job.Task(target.Task) == nil {
		target.Task, target.Slot = "", slot
	}
	if target.Task == "" {
		target.Task = mainTask(job)
	}
	task := job.Task(target.Task)
	if task == nil || len(task.Ports) == 0 || target.Slot >= job.Slots(task) {
		return ServiceTarget{}, false
	}
	return target, true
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
