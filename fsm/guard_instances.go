package fsm

import (
	"reflect"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/lib/model"
)

// This part of the guard protects the data that ends with its instance (see model.ImageData).

// stopCauses is a set of reasons why an instance is going to be stopped.
type stopCauses uint8

const (
	stopRequested stopCauses = 1 << iota
	stopDrained
	stopUnwanted // its job is stopped, or has no slot for it
	stopRestarted
	stopUpdated
)

func (c *comparison) instances(ids ...api.ID) {
	for _, id := range ids {
		if a, ok := c.before.allocations.get(id); ok && a.imageVolumes != model.ImageVolumesNone {
			c.instance(&a, c.after.currentJob(c.before.names[a.job]))
		}
	}
}

// instance adds a loss if there is a new reason to stop an instance that may have data. next is its job's new state.
func (c *comparison) instance(a *allocation, next *api.Job) {
	if !c.mayHaveData(a) || !c.first(WatchKey{Table: TableAllocations, ID: a.id}) {
		return
	}
	t := c.before
	current, task := t.currentJob(t.names[a.job]), t.names[a.task]
	earlier, causes := t.stopCauses(a.id, current), c.after.stopCauses(a.id, next)
	if current.Stopped || (c.automatic && earlier != 0) {
		return // A user has already decided.
	}
	added := causes &^ earlier
	if next != nil && next.Task(task) != nil && current.Task(task) != nil {
		was, is := current.Task(task), next.Task(task)
		// An earlier update may have been harmless, or may have failed before it reached the instance.
		again := causes&stopUpdated != 0 && !api.SameInstance(was, is)
		mayMove := !reflect.DeepEqual(was.Constraints, is.Constraints) ||
			!slices.Equal(current.Datacenters, next.Datacenters)
		if again || mayMove {
			added |= stopUpdated
		}
	}
	if added == 0 {
		return
	}
	if added == stopUpdated {
		if c.Updates == nil {
			c.Updates = map[api.ID]*api.Job{}
		}
		c.Updates[a.id] = next
	}
	n, _ := t.nodes.get(t.names[a.node])
	c.Losses = append(c.Losses, api.Loss{Kind: api.LossImageData, Name: current.Name, Allocation: a.id,
		Data: api.VolumeData{Job: current.Name, Instance: api.InstanceName(current.Name, task, a.slot), NodeID: n.id,
			NodeName: n.node.Name}})
}

func (c *comparison) mayHaveData(a *allocation) bool {
	if a.imageVolumes == model.ImageVolumesNone {
		return false
	}
	if node := c.before.names[a.node]; c.statedOff(node) {
		return false // The command only records that the machine is off.
	}
	j := c.before.jobs.get(c.before.names[a.job])
	inUse := a.wanted() || c.before.awaitsRerun(j, a)
	if a.imageVolumes != model.ImageVolumesWritten {
		return inUse && !c.automatic
	}
	awaitsRetry := a.desired == api.DesiredRun && c.before.latestFailure(j, a) &&
		uint64(a.version) == j.current().Version
	return inUse || awaitsRetry
}

// awaitsRerun reports whether the next submission would go on where a completed instance has left off.
func (t *tables) awaitsRerun(j *job, a *allocation) bool {
	return a.phase == api.PhaseComplete && a.desired == api.DesiredRun && a.slot < j.count(a.task) &&
		t.completed(j, j.current().Version, a.task, a.slot) && t.allocations.newest(a.job, a.task, a.slot) == a.id
}

func (c *comparison) statedOff(node string) bool {
	n, ok := c.after.nodes.get(node)
	return ok && c.before.controls(node) && reason.Has(n.node.StatusReason, reason.MachineOff)
}

// stopCauses returns why the instance would be stopped if j were its job's current version.
func (t *tables) stopCauses(id api.ID, j *api.Job) (causes stopCauses) {
	a, ok := t.allocations.get(id)
	if !ok || j == nil || a.desired != api.DesiredRun || a.phase == api.PhaseLost {
		return stopRequested
	}
	if e := t.evaluations.get(t.counters(a.job).open); e != nil && slices.Contains(e.Stop, id) {
		causes |= stopRequested
	}
	n, _ := t.nodes.get(t.names[a.node])
	for _, r := range t.volumesOf(&a) {
		if slices.Contains(n.node.MovingVolumes, r.Source) {
			causes |= stopRequested
		}
	}
	if n.node.Drain.Active() && n.node.Drain.Drains(j.Type) && !n.node.KeepsForReboot(j, t.names[a.task]) {
		causes |= stopDrained
	}
	return causes | t.jobCauses(&a, j)
}

func (t *tables) jobCauses(a *allocation, j *api.Job) (causes stopCauses) {
	task, version := j.Task(t.names[a.task]), uint64(a.version)
	if j.Stopped || task == nil || (!j.Type.EveryNode() && int(a.slot) >= task.Count) {
		return stopUnwanted
	}
	if j.Renews(task.Name, a.slot, version) && !j.RenewsWithData(task.Name, a.slot, version) {
		causes |= stopRestarted
	}
	if running := t.taskOf(a); running != nil && running != task && !api.SameInstance(running, task) {
		causes |= stopUpdated
	}
	return causes
}
