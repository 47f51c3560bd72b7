package whatif

import (
	"iter"
	"maps"
	"slices"

	"cube/api"
	"cube/internal/model"
	"cube/scheduler"
)

// Outages returns the tasks that would stop with each node, by the node's ID. Those are the long-running tasks of the
// given jobs that only serve from that node. The outages have no sites.
//
// To learn whether they would fit elsewhere, it simulates the loss of at most the given number of nodes.
func Outages(s State, jobs iter.Seq[*api.Job], simulations int, o scheduler.Options) map[string][]api.Outage {
	found := map[string][]api.Outage{}
	for j := range jobs {
		if j.Stopped || j.Type.Completes() {
			continue
		}
		only := onlyNodes(s, j)
		for _, t := range j.Tasks {
			if node := only[t.Name]; node != "" && !j.MustComplete(t) {
				found[node] = append(found[node], outageOf(s, j, t, node))
			}
		}
	}
	if len(found) == 0 {
		return found
	}
	base := newDraft(s)
	o.MaxPlacements, o.Cache = 0, &scheduler.Cache{}
	for _, node := range slices.Sorted(maps.Keys(found))[:min(len(found), simulations)] {
		d := base.fork()
		d.recover(func(from, _ string) bool { return from == node })
		findStuck(d, node, found[node], o)
	}
	return found
}

// onlyNodes returns the node of each task that serves from only one. While none of a task's instances is healthy, those
// that are starting count.
func onlyNodes(s State, j *api.Job) map[string]string {
	healthy, starting := map[string]string{}, map[string]string{} // "" stands for several nodes
	spread := 0
	for row := range s.JobRows(j.Name) {
		if !row.Wanted() || row.Disconnected {
			continue
		}
		nodes := starting
		isHealthy := row.Health == api.HealthHealthy
		if isHealthy {
			nodes = healthy
		}
		node, seen := nodes[row.Task]
		if !seen {
			nodes[row.Task] = row.Node
		} else if node != "" && node != row.Node {
			nodes[row.Task] = ""
			if isHealthy && j.Task(row.Task) != nil {
				spread++
			}
		}
		if spread == len(j.Tasks) { // A large job needn't be read to its end.
			break
		}
	}
	maps.Copy(starting, healthy)
	return starting
}

func outageOf(s State, j *api.Job, t *api.Task, node string) api.Outage {
	out := api.Outage{Job: j.Name, Task: t.Name, Outcome: api.LossUnchecked, LocalImage: j.NeedsLocalImage(t)}
	holdsUp := func(other *api.Task) bool { return (other == t || j.Together) && isTiedTo(s, j, other, node) }
	switch {
	case j.Type.EveryNode(): // It would already run on any other node that could take it.
		out.Outcome = api.LossStuck
	case slices.ContainsFunc(j.Tasks, holdsUp):
		out.Outcome = api.LossCommand
	}
	return out
}

// isTiedTo reports whether a task would wait for a node that is down, for its data or its locks.
func isTiedTo(s State, j *api.Job, t *api.Task, node string) bool {
	locks := func(m api.VolumeRequest) bool {
		return m.OneWriter() && slices.ContainsFunc(s.WriteLocks(), func(l api.WriteLock) bool {
			return l.NodeID == node && l.Directory == m.Source
		})
	}
	for slot := range uint32(j.CountOf(t)) {
		hasVolume := slices.ContainsFunc(j.BoundVolumes(t.ForSlot(slot)), func(volume string) bool {
			return len(s.VolumeBindingsOn(node, volume)) > 0
		})
		if hasVolume || len(s.HostBindings(j, t, slot)) > 0 {
			return true
		}
	}
	return slices.ContainsFunc(t.SharedMounts, locks)
}

// findStuck simulates the loss of a node, and settles the outcomes of its outages.
func findStuck(d *draft, node string, outages []api.Outage, o scheduler.Options) {
	m := newSimulation(d)
	if err := m.lose(node, "down", goesDown); err != nil {
		return // unreachable: the node has instances
	}
	m.promoteStandbys()
	for _, job := range m.affectedJobs() {
		if j := d.Job(job); j != nil { // Only the final state matters, not the order of the starts.
			d.jobs[job] = withoutDependencies(j)
		}
	}
	plans := map[string]*model.JobPlan{}
	plan := scheduler.Schedule(d, m.evaluations(m.affectedJobs()), o)
	for i := range plan.Jobs {
		plans[plan.Jobs[i].Job] = &plan.Jobs[i]
	}
	for i := range outages {
		if p := plans[outages[i].Job]; p != nil {
			outages[i].Outcome, outages[i].Lacks = settle(d, node, outages[i], p)
		}
	}
}

// settle returns the outcome of an outage, given the plan for its job. If it is stuck, it also returns why.
func settle(s State, node string, o api.Outage, p *model.JobPlan) (_ api.LossOutcome, lacks api.Filter) {
	for i := range p.Explanations {
		if e := &p.Explanations[i]; e.Task == o.Task {
			lacks = nearestFilter(e)
		}
	}
	placed := slices.ContainsFunc(p.Placements, func(x model.Placement) bool { return x.Task == o.Task })
	// A restore creates the volume on a node that doesn't offer it.
	restorable := lacks.Kind == api.FilterVolume && api.LastGoodBackup(s.VolumeData(node, lacks.Name).Backups) != nil
	switch {
	case !placed && !restorable:
		return api.LossStuck, lacks
	case o.Outcome == api.LossUnchecked:
		return api.LossRestarts, api.Filter{}
	}
	return o.Outcome, api.Filter{}
}

// recovered is a state in which some jobs are no longer tied to a node, as after 'cube node recover' or a failover.
type recovered struct {
	State
	isFree func(node, job string) bool
}

// recover assumes that state. The volumes' old copies on other nodes are no obstacle, since a restore replaces them.
func (d *draft) recover(isFree func(node, job string) bool) {
	r := recovered{d.State, isFree}
	d.State = r
	for i, n := range d.nodes {
		isOld := func(v api.NodeVolume) bool {
			home := r.freedHome(v.Name)
			return home != "" && home != n.ID
		}
		if slices.ContainsFunc(n.Volumes, isOld) {
			d.nodes[i] = new(*n)
			d.nodes[i].Volumes = slices.DeleteFunc(slices.Clone(n.Volumes), isOld)
		}
	}
}

// freedHome returns the node that a job's own volume is no longer tied to, or "".
func (r recovered) freedHome(volume string) string {
	v := r.State.OwnVolume(volume)
	if home := v.Home(); home != nil && r.isFree(home.NodeID, r.VolumeData(home.NodeID, volume).Job) {
		return home.NodeID
	}
	return ""
}

// VolumeBindings implements scheduler.State.
func (r recovered) VolumeBindings(owner, volume string) iter.Seq[api.VolumeBinding] {
	all := slices.Collect(r.State.VolumeBindings(owner, volume))
	return slices.Values(slices.DeleteFunc(all, func(b api.VolumeBinding) bool { return r.isFree(b.NodeID, b.Job) }))
}

// OwnVolume implements scheduler.State.
func (r recovered) OwnVolume(name string) api.Volume {
	if r.freedHome(name) != "" {
		return api.Volume{Standby: r.State.OwnVolume(name).Standby}
	}
	return r.State.OwnVolume(name)
}

// HostBindings implements scheduler.State.
func (r recovered) HostBindings(j *api.Job, t *api.Task, slot uint32) []api.HostBinding {
	return slices.DeleteFunc(slices.Clone(r.State.HostBindings(j, t, slot)),
		func(b api.HostBinding) bool { return r.isFree(b.NodeID, b.Job) })
}

// WriteLocks implements scheduler.State.
func (r recovered) WriteLocks() []api.WriteLock {
	return slices.DeleteFunc(slices.Clone(r.State.WriteLocks()),
		func(l api.WriteLock) bool { return r.isFree(l.NodeID, l.Job) })
}
