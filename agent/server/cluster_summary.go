package server

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/scheduler"
	"cube/scheduler/whatif"
)

// maxSimulations caps the number of simulations used to check whether the cluster can survive the loss of any single
// node. Each takes 3 to 8 ms in a large, full cluster. None are needed if there is enough spare capacity.
const maxSimulations = 250

// clusterStatus summarizes the cluster's nodes, capacity, jobs and blocked placements. The optional connected callback
// reports whether a node has a session.
func clusterStatus(p *api.Permissions, s *fsm.Snapshot, connected func(node string) bool,
	o scheduler.Options) *api.ClusterStatus {
	out := &api.ClusterStatus{Cluster: s.ClusterID(), Index: s.Index()}
	devices := map[string]*api.DeviceFill{}
	for n, held := range s.Nodes() {
		countNode(&out.Nodes, n, connected)
		if n.Ready() {
			out.Capacity.Held, out.Capacity.Total = out.Capacity.Held.Add(held), out.Capacity.Total.Add(n.Resources)
			if len(n.Devices) > 0 {
				addDevices(devices, s.NodeDevices(n.ID))
			}
		}
	}
	for _, d := range devices {
		out.Devices = append(out.Devices, *d)
	}
	slices.SortFunc(out.Devices, func(a, b api.DeviceFill) int { return cmp.Compare(a.Type, b.Type) })
	for j := range s.Jobs() {
		if !p.Sees(j.Name) {
			continue
		}
		summary := s.Summary(j.Name)
		countJob(&out.Jobs, &summary)
		addPhases(&out.Phases, &summary.Counts)
	}
	blocked := slices.DeleteFunc(s.Waiting(api.EvalBlocked, math.MaxInt),
		func(e *api.Evaluation) bool { return !p.Sees(e.Job) })
	out.More = max(0, len(blocked)-api.MaxBlocked)
	for _, e := range blocked[:len(blocked)-out.More] {
		out.Blocked = append(out.Blocked, api.WaitingJob{Name: e.Job, Why: blockedBy(e)})
	}
	out.NodeLossCheck = filterNodeLoss(p, whatif.CheckNodeLoss(s, maxSimulations, o))
	return out
}

func countNode(c *api.NodeCounts, n *api.Node, connected func(string) bool) {
	c.Total++
	switch {
	case n.Status == api.NodeDown:
		c.Down++
		return
	case n.Status == api.NodeInitializing:
		c.Initializing++
		return
	case n.Ready():
		c.Ready++
	default:
		c.Ineligible++
	}
	if connected != nil && !connected(n.ID) {
		c.Disconnected++
	}
}

func addDevices(to map[string]*api.DeviceFill, uses []api.DeviceUse) {
	for _, u := range uses {
		if u.Gone {
			continue
		}
		if to[u.Type] == nil {
			to[u.Type] = &api.DeviceFill{Type: u.Type}
		}
		to[u.Type].Held += u.Held
		to[u.Type].Total += api.WholeDevice
	}
}

func countJob(c *api.JobCounts, j *api.JobSummary) {
	c.Total++
	switch j.Status {
	case api.JobRunning:
		c.Running++
	case api.JobUpdating, api.JobUpdatePaused:
		c.Updating++
	case api.JobUpdateStuck:
		c.UpdateStuck++
	case api.JobUpdateFailed:
		c.UpdateFailed++
	case api.JobDegraded:
		c.Degraded++
	case api.JobFailed:
		c.Failed++
	case api.JobComplete:
		c.Complete++
	case api.JobDead:
		c.Stopped++
	case api.JobWaiting:
		c.Waiting++
	default:
		c.Pending++
	}
}

func addPhases(to, from *api.PhaseCounts) {
	to.Queued += from.Queued
	to.Pending += from.Pending
	to.Preparing += from.Preparing
	to.Running += from.Running
	to.Complete += from.Complete
	to.Failed += from.Failed
	to.Lost += from.Lost
}

// blockedBy returns a one-line explanation of why an evaluation is blocked.
func blockedBy(e *api.Evaluation) string {
	for i := range e.Explanations {
		if lines := wording.Explanation(&e.Explanations[i], time.Time{}); len(lines) > 0 {
			return strings.Join(lines, "; ")
		}
	}
	return wording.Reason(e.Message)
}
