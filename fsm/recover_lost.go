package fsm

import (
	"slices"

	"cube/api"
	"cube/internal/model"
)

// recoverLost makes lost instances live again if a returning node still runs them, and nothing has replaced them.
// Otherwise, they would be stopped and started again, and a database would be down for nothing.
//
// This is the only way out of a terminal phase. It is safe because a node gets no assignments while it is down, so it
// has not begun to stop these instances.
func (s *state) recoverLost(old *api.Node, running []api.ID) {
	if old == nil || old.Status != api.NodeDown {
		return
	}
	node := old.ID
	for _, id := range running {
		lost, ok := s.allocations.get(id)
		if !ok || s.names[lost.node] != node {
			continue
		}
		if !s.mayBeRecovered(&lost) || !s.stillFits(&lost) {
			continue
		}
		j := s.jobs.get(s.names[lost.job])
		a := lost
		a.phase = api.PhaseRunning
		if a.started == 0 {
			a.phase = api.PhasePreparing
		}
		a.seq = 0 // The node reports its latest status again.
		s.setMessages(messages{id: id})
		s.change(j, lost, a)
		s.addToNode(a)
		s.holdPorts(a)
		s.adjustDevices(a, 1)
		s.chargeQuota(j, a.held, 1)
		s.updateSurplus(a)
		s.emit(s.eventOf(model.EventRecovered, &a, ""))
		s.evaluate(j, api.CauseReconnect, node, nil)
	}
}

// mayBeRecovered reports whether a lost allocation's slot is vacant, and nobody has given up on its node or its data.
func (t *tables) mayBeRecovered(a *allocation) bool {
	if a.phase != api.PhaseLost || a.desired != api.DesiredRun {
		return false
	}
	j, task := t.jobs.get(t.names[a.job]), t.taskOf(a)
	runsOnce := j.current().OneOff != nil && j.current().StandbyRun() == nil
	if task == nil || j.current().Stopped || runsOnce {
		return false
	}
	if a.slot >= j.count(a.task) || t.slotDone(j, a.task, a.slot) {
		return false
	}
	liveOrNewer := func(o allocation) bool { return o.live() || o.id > a.id }
	if slices.ContainsFunc(t.allocations.ofSlot(a.job, a.task, a.slot), liveOrNewer) {
		return false
	}
	if t.lostItsTurn(j, a) {
		return false
	}
	n, _ := t.nodes.get(t.names[a.node])
	version := j.version(uint64(a.version)).job
	drained := n.node.Drain != nil && n.node.Drain.Drains(version.Type)
	if drained && !n.node.KeepsForReboot(version, task.Name) {
		return false
	}
	return t.hasItsLocks(a) && t.ownsItsData(n.node, version, task, a.slot)
}

// lostItsTurn reports whether a lost allocation's run no longer has its turn, or whether other instances have reached
// the limit api.Task.Parallel.
func (t *tables) lostItsTurn(j *job, a *allocation) bool {
	limit, live := j.current().Task(t.names[a.task]).Parallel, 0
	t.eachOfJob(j.handle, func(o allocation) bool {
		if o.task == a.task && o.live() {
			live++
		}
		return live < limit
	})
	limitReached := limit > 0 && live >= limit
	return limitReached || (!j.current().Run.HasTurn() && !t.mayResume(j, a))
}

// mayResume reports whether a run that has failed with its lost allocation may go on after all. Nothing repeats such a
// run, so a short outage of the network must not end it. But it must not overlap with a later one.
func (t *tables) mayResume(j *job, a *allocation) bool {
	if !j.runsOnce(a) {
		return false
	}
	return t.jobs.launches.Children(j.current().Parent)[0] == j.name
}

// ownsItsData reports whether a slot's data is still that on the node, and nothing else can have written to it.
func (t *tables) ownsItsData(n *api.Node, j *api.Job, task *api.Task, slot uint32) bool {
	for _, volume := range j.BoundVolumes(task.ForSlot(slot)) {
		b, ok := t.volumes.bindingOfSlot(j, task.Name, slot, volume)
		onNode := ok && b.NodeID == n.ID
		if !onNode || b.State == api.CopyMissing {
			return false
		}
	}
	return true
}

// stillFits reports whether the node and the quota could take the allocation if it were new.
func (s *state) stillFits(a *allocation) bool {
	j := s.jobs.get(s.names[a.job])
	n, _ := s.nodes.get(s.names[a.node])
	p := &model.Placement{Held: a.held, Ports: s.Ports(a.id)}
	for _, c := range s.claimsOf(a.id) {
		p.Devices = append(p.Devices, api.DeviceClaim{Type: s.names[c.kind], ID: s.names[c.device],
			Share: int(c.share)})
	}
	return s.checkFit(n, p, j.version(uint64(a.version)).job, s.taskOf(a)) == "" && s.checkQuota(j, p) == ""
}
