package server

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// clusterStatus summarizes the cluster's nodes, capacity and jobs without looking at individual instances. The optional
// connected callback reports whether a node has a session.
func clusterStatus(p *api.Permissions, s *fsm.Snapshot, connected func(node string) bool,
	loads map[string]api.NodeLoad) *api.ClusterStatus {
	out := &api.ClusterStatus{Cluster: s.ClusterID(), Index: s.Index()}
	devices := map[string]*api.DeviceFill{}
	for n, held := range s.Nodes() {
		countNode(out, n, connected)
		if n.Ready() {
			out.Capacity.Held, out.Capacity.Total = out.Capacity.Held.Add(held), out.Capacity.Total.Add(n.Resources)
			addLoad(out, loads[n.ID])
			if len(n.Devices) > 0 {
				addDevices(devices, s.NodeDevices(n.ID))
			}
		}
	}
	for _, d := range devices {
		out.Devices = append(out.Devices, *d)
	}
	slices.SortStableFunc(out.Devices, func(a, b api.DeviceFill) int { return cmp.Compare(a.Type, b.Type) })
	for j := range s.Jobs() {
		if !p.Sees(j.Name) || j.OneOff != nil { // A failed release step counts as its parent's failure.
			continue
		}
		summary := s.Summary(j.Name)
		countJob(&out.Jobs, &summary)
		addPhases(&out.Phases, &summary.Counts)
	}
	slices.SortStableFunc(out.Problems, func(a, b api.Problem) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

func addLoad(out *api.ClusterStatus, load api.NodeLoad) {
	if load.MemoryTotal == 0 {
		return // not measured yet
	}
	if out.Used == nil {
		out.Used, out.UsedOf = &api.MachineLoad{}, &api.MachineLoad{}
	}
	out.Used.CPU += load.CPU
	out.Used.Memory += load.Memory
	out.UsedOf.CPU += load.CPUTotal
	out.UsedOf.Memory += load.MemoryTotal
}

func countNode(out *api.ClusterStatus, n *api.Node, connected func(string) bool) {
	c := &out.Nodes
	c.Total++
	switch {
	case n.Status == api.NodeDown:
		c.Down++
		out.Problems = append(out.Problems, wording.NodeDownProblem(n))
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
		out.Problems = append(out.Problems, wording.NodeDisconnectedProblem(n))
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
	case api.JobStarting:
		c.Starting++
	case api.JobUnhealthy:
		c.Unhealthy++
	case api.JobFailed, api.JobLastRunFailed:
		c.Failed++
	case api.JobComplete:
		c.Complete++
	case api.JobStopping, api.JobDead:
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
