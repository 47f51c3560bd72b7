package nodes

import (
	"cmp"
	"slices"
	"strings"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// DrainStatus reports the progress of a node's drain.
func DrainStatus(s *fsm.Snapshot, n *api.Node) *api.DrainStatus {
	out := &api.DrainStatus{Node: n.ID, NodeName: n.Name, Drain: n.Drain, Left: []api.DrainingInstance{}}
	out.Stopped = view.StoppedByDrain(s, n)
	out.Records = n.AwaitedRecords()
	for row := range s.NodeRows(n.ID) {
		if row.Live() && stays(s, n, &row) {
			out.Staying = append(out.Staying, api.InstanceName(row.Job, row.Task, row.Slot))
		}
	}
	slices.Sort(out.Staying)
	if !n.Drain.Active() {
		return out
	}
	for row := range s.NodeRows(n.ID) {
		job := s.Job(row.Job)
		if !row.Live() || job == nil {
			continue
		}
		if n.Drain.Drains(job.Type) && !stays(s, n, &row) {
			out.Left = append(out.Left, drainProgress(s, job, &row))
		}
	}
	out.Volumes = leavingVolumes(s, n)
	slices.SortStableFunc(out.Left, func(a, b api.DrainingInstance) int {
		return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name)) // web[9] before web[10]
	})
	return out
}

func stays(s *fsm.Snapshot, n *api.Node, row *model.AllocationRow) bool {
	return n.KeepsForReboot(s.JobVersion(row.Job, row.Version), row.Task) && !s.AwaitsSwitchover(row.ID)
}

func drainingInstance(s *fsm.Snapshot, row *model.AllocationRow) api.DrainingInstance {
	return api.DrainingInstance{
		Allocation: s.Text().Format(row.ID), Name: api.InstanceName(row.Job, row.Task, row.Slot), Desired: row.Desired,
		Phase: row.Phase,
	}
}

// drainProgress describes why an instance hasn't left the draining node yet.
func drainProgress(s *fsm.Snapshot, job *api.Job, row *model.AllocationRow) api.DrainingInstance {
	i := drainingInstance(s, row)
	successor, placed := s.Successor(row.ID)
	if placed {
		i.Successor, i.Node, i.Health = s.Text().Format(successor.ID), s.NodeName(successor.Node), successor.Health
	}
	n := s.Node(row.Node)
	version := s.JobVersion(row.Job, row.Version)
	onHost := s.HostBindings(version, version.Task(row.Task), row.Slot)
	volumes := localVolumes(s, row)
	switch {
	case row.Desired == api.DesiredStop:
		i.Waits = i.Name + " is stopping"
	case placed:
		i.Waits = i.Name + " is " + ReplacementProgress(&successor, i.Node)
	case s.AwaitsSwitchover(row.ID):
		i.Waits = i.Name + " switches to its standby, once that has every commit"
	case job.StandbyRun() != nil:
		i.Waits = "a standby stops once its primary no longer waits for it"
	case job.Type == api.JobBatch || job.Type == api.JobSysbatch:
		i.Waits = "batch instances have until the deadline to finish"
	case job.Type == api.JobSystem:
		i.Waits = "system jobs are stopped last"
	case len(onHost) > 0:
		i.Waits = wording.Reason(reason.BoundToHost.New(i.Name, onHost[0].Source, n.Name, n.Name))
		i.Stuck = true
	case volumes != "":
		i.Waits = wording.Reason(reason.Bound.New(i.Name, volumes, n.Name))
		i.Stuck = true
	default:
		i.Waits, i.Stuck = unplacedReason(s, row)
	}
	return i
}

// localVolumes returns a space-separated list of the volumes that pin a live instance to its node.
func localVolumes(s *fsm.Snapshot, row *model.AllocationRow) string {
	job := s.JobVersion(row.Job, row.Version)
	return strings.Join(job.BoundVolumes(job.Task(row.Task).ForSlot(row.Slot)), " ")
}

// ReplacementProgress describes the progress of a replacement.
func ReplacementProgress(successor *model.AllocationRow, node string) string {
	if successor.Phase == api.PhaseRunning && successor.Health == api.HealthHealthy {
		return "healthy on " + node
	}
	if successor.Phase == api.PhaseRunning {
		return "running on " + node + ", but not healthy yet"
	}
	return "starting on " + node
}

// unplacedReason explains why an instance has no replacement yet. stuck is true if the scheduler couldn't find a
// suitable node.
func unplacedReason(s *fsm.Snapshot, row *model.AllocationRow) (text string, stuck bool) {
	e := s.Open(row.Job)
	if e == nil {
		return "waiting for job " + row.Job + " to be evaluated", false
	}
	for i := range e.Explanations {
		if x := &e.Explanations[i]; x.Task == row.Task && x.Note != "" {
			return wording.Reason(x.Note), true
		}
	}
	if e.Message == "" || reason.Has(e.Message, reason.Draining) {
		return "waiting for its turn among the instances of " + row.Job, false
	}
	return wording.Reason(e.Message), false
}

func filterDrain(p *api.Permissions, d *api.DrainStatus) *api.DrainStatus {
	for i, left := range d.Left {
		if !p.Sees(left.Name) {
			d.Left[i] = api.DrainingInstance{Name: model.HiddenName, Desired: left.Desired, Phase: left.Phase,
				Waits: "waiting for instances in other namespaces"}
		}
	}
	for _, names := range [][]string{d.Stopped, d.Staying} {
		for i, name := range names {
			if !p.Sees(name) {
				names[i] = model.HiddenName
			}
		}
	}
	d.Volumes = view.VisibleMoves(p, d.Volumes)
	return d
}
