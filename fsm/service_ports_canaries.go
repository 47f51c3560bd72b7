package fsm

import "cube/api"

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
		ports = append(ports, api.ServicePort{Label: p.Label, At: uint16(p.ServicePort()),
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
func (s *Snapshot) IsCanary(row *api.AllocationRow) bool {
	return row.Version == s.CanaryVersion(row.Job, row.Task)
}

// ServedTask returns the task that an instance serves traffic for. This is the instance's own task, unless the current
// version of the job has renamed that task (see api.Job.RenamedIn).
func (s *Snapshot) ServedTask(row *api.AllocationRow) string {
	j := s.jobs.get(row.Job)
	if v := j.version(row.Version); v != nil {
		if t := v.job.RenamedIn(j.current(), row.Task); t != nil {
			return t.Name
		}
	}
	return row.Task
}
