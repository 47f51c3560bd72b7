package api

import "cmp"

const unknownProblem = "unknown: the cluster has no leader"

// MarkUnknown changes the response to a read, so that it no longer claims that anything runs or is ready. A server
// without a leader calls it, because no report has entered its state since. What had ended or was down stays so.
// Responses that make no such claim are left alone.
func MarkUnknown(response any) {
	switch r := response.(type) {
	case interface{ markUnknown() }:
		r.markUnknown()
	case []*JobSummary:
		markAllUnknown(r)
	case []*Allocation:
		markAllUnknown(r)
	case []*NodeView:
		markAllUnknown(r)
	case []*VolumeView:
		markAllUnknown(r)
	case []*RouteView:
		markAllUnknown(r)
	case []*ServiceView:
		markAllUnknown(r)
	case []SearchResult:
		for i := range r {
			r[i].Status = ""
		}
	}
}

func markAllUnknown[T interface{ markUnknown() }](list []T) {
	for _, item := range list {
		item.markUnknown()
	}
}

func (c *ClusterStatus) markUnknown() {
	c.Nodes = NodeCounts{Total: c.Nodes.Total, Down: c.Nodes.Down, Unknown: c.Nodes.Total - c.Nodes.Down}
	j := c.Jobs
	c.Jobs = JobCounts{Total: j.Total, Failed: j.Failed, Complete: j.Complete, Stopped: j.Stopped, Waiting: j.Waiting,
		Unknown: j.Total - j.Failed - j.Complete - j.Stopped - j.Waiting}
	c.Phases.markUnknown()
	c.NodeLossCheck = nil
	c.IfMachineDies = nil
}

func (c *PhaseCounts) markUnknown() {
	c.Unknown += c.Pending + c.Preparing + c.Running
	c.Pending, c.Preparing, c.Running = 0, 0, 0
}

// withoutLeader returns what a job's status becomes. Those that don't depend on live instances stay.
func withoutLeader(status string) string {
	switch status {
	case JobFailed, JobBlocked, JobLastRunFailed, JobQueued, JobWaiting, JobComplete, JobStopping, JobDead:
		return status
	}
	return JobUnknown
}

func (s *JobSummary) markUnknown() {
	s.Status = withoutLeader(s.Status)
	s.Counts.markUnknown()
	s.Healthy, s.Unhealthy, s.Failing, s.Answering = 0, 0, 0, 0
}

func (s *JobStatus) markUnknown() {
	s.Summary.markUnknown()
	markAllUnknown(s.Allocations)
	markAllUnknown(s.Routes)
	markAllUnknown(s.Services)
}

func (r *JobRow) markUnknown() {
	r.JobSummary.markUnknown()
	if r.LastRun != nil {
		r.LastRun.markUnknown()
	}
}

func (p *JobPage) markUnknown() {
	for i := range p.Jobs {
		p.Jobs[i].markUnknown()
	}
	p.Statuses = regroup(p.Statuses, withoutLeader)
}

// regroup adds up the counts whose keys become the same.
func regroup[K comparable](counts map[K]int, becomes func(K) K) map[K]int {
	out := map[K]int{}
	for key, n := range counts {
		out[becomes(key)] += n
	}
	return out
}

func (s InstanceState) withoutLeader() InstanceState {
	switch s {
	case StateFailed, StateLost, StateComplete, StateStopped, StateQueued, StateUnplaced:
		return s
	}
	return StateUnknown
}

func (o *JobOverview) markUnknown() {
	o.JobRow.markUnknown()
	for i, t := range o.Tasks {
		o.Tasks[i].States = regroup(t.States, InstanceState.withoutLeader)
		for k, slot := range t.Slots {
			t.Slots[k].State = slot.State.withoutLeader()
		}
	}
}

func (p *InstancePage) markUnknown() {
	p.States = regroup(p.States, InstanceState.withoutLeader)
	for i, instance := range p.Instances {
		p.Instances[i].State = instance.State.withoutLeader()
	}
}

func (p *LanePage) markUnknown() {
	for i, lane := range p.Lanes {
		p.Lanes[i].State = lane.State.withoutLeader()
		for k, instance := range lane.Instances {
			lane.Instances[k].State = instance.State.withoutLeader()
		}
	}
}

func (a *Allocation) markUnknown() {
	if !a.Phase.Terminal() {
		a.Unknown = true
		a.Health = HealthUnknown
	}
}

func (v *NodeView) markUnknown() {
	if v.Status != NodeDown {
		v.State = NodeStateUnknown
		v.Running = 0
	}
}

func (m *NodeMap) markUnknown() {
	for i, state := range m.State {
		if state != NodeStateDown {
			m.State[i] = NodeStateUnknown
		}
	}
}

func (v *VolumeView) markUnknown() {
	v.Unknown = v.NodeStatus != "" && v.NodeStatus != NodeDown
	for _, store := range v.Backups {
		if store.Log != nil && store.Log.Until.IsZero() {
			store.Log.Unknown = true
			v.LastBackup = LastBackupOf(v.Backups)
		}
	}
}

func (v *RouteView) markUnknown() {
	v.Counts = EndpointCounts{Total: v.Counts.Total, Unknown: true}
	v.Problem = cmp.Or(v.Problem, unknownProblem)
	if v.Failure == nil {
		v.Trouble = ""
	}
}

func (v *ServiceView) markUnknown() {
	v.Counts = EndpointCounts{Total: v.Counts.Total, Unknown: true}
	v.Problem = unknownProblem
	for i, instance := range v.Instances {
		instance.markUnknown()
		v.Instances[i].Reason = string(StateUnknown)
	}
}
