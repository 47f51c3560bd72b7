package fsm

import (
	"fmt"
	"reflect"
	"slices"

	"cube/api"
	"cube/fsm/deployment"
	"cube/fsm/launch"
	"cube/fsm/rowtree"
	"cube/fsm/timeline"
	"cube/internal/model"
)

// nodeIndex checks that the index has the entries of all nodes, and no others.
func (c *checker) nodeIndex() {
	t := &c.s.nodes
	c.that(t.byField.Len() == int(nodeFields)*t.rows.Len(), "%d nodes have %d index entries", t.rows.Len(),
		t.byField.Len())
	for n := range t.rows.Scan {
		for _, e := range entriesOf(n.node) {
			_, found := t.byField.Get(e)
			c.that(found, "node %s is not indexed under %q", n.id, e.value)
		}
	}
}

// devices checks each device's counters against the claims held by live allocations.
func (c *checker) devices() {
	c.s.nodes.rows.Scan(func(n nodeRow) bool {
		var held map[uint32]int
		if sum := c.nodes[n.handle]; sum != nil {
			held = sum.devices
		}
		has := numReported(n.node)
		c.that(len(n.devices) >= has, "node %s has %d devices but %d device counters", n.id, has, len(n.devices))
		seen, claimed := map[uint32]bool{}, 0
		for i, d := range n.devices {
			name := c.s.names[d.id]
			c.that(!seen[d.id], "device %s on node %s has duplicate counters", name, n.id)
			c.that(int(d.held) == held[d.id],
				"counter shows %d thousandths reserved for device %s on node %s, but allocations reserve %d",
				d.held, name, n.id, held[d.id])
			c.that(d.held >= 0 && d.held <= api.WholeDevice,
				"reserved share %d is out of range for device %s on node %s",
				d.held, name, n.id)
			c.that(i < has || d.held > 0,
				"node %s has a counter for device %s, which does not exist and is not reserved", n.id, name)
			seen[d.id] = true
			if held[d.id] > 0 {
				claimed++
			}
		}
		c.that(claimed == len(held),
			"allocations on node %s reserve %d devices, but only %d of those devices have counters",
			n.id, len(held), claimed)
		i := 0
		for _, g := range n.node.Devices {
			for _, id := range g.IDs {
				c.that(i < len(n.devices) && c.s.names[n.devices[i].id] == id,
					"counter for device %s on node %s is out of order", id, n.id)
				i++
			}
		}
		return true
	})
	last := claim{}
	c.s.claims.Scan(func(d claim) bool {
		_, ok := c.s.allocations.get(d.owner)
		c.that(ok, "device claim refers to unknown allocation %d", d.owner)
		next := d.owner == last.owner && d.index == last.index+1
		first := d.owner != last.owner && d.index == 0
		follows := next || first
		c.that(follows, "claim %d for allocation %d is out of order", d.index, d.owner)
		c.that(d.share > 0 && d.share <= api.WholeDevice, "allocation %d claims %d thousandths of a device", d.owner,
			d.share)
		last = d
		return true
	})
}

// volumes checks that single-writer volumes and shared directories have at most one writer.
func (c *checker) volumes() {
	holders := map[string]api.ID{}
	for _, l := range c.s.writeLocks {
		if l.Allocation != 0 && !l.Late {
			c.that(holders[l.Directory] == 0, "shared directory %s has two single writers", l.Directory)
			holders[l.Directory] = l.Allocation
		}
	}
	c.s.nodes.rows.Scan(func(n nodeRow) bool {
		for name, hold := range c.s.volumeUsers(n.handle) {
			c.that(!hold.Single || hold.Writers == 1, "volume %s on node %s allows a single writer but is used by %s",
				name, n.id, hold)
		}
		return true
	})
}

// runs checks that each run's state matches its instances, and that no run queues for a turn that is free.
func (c *checker) runs() {
	launches, indexed := c.s.Launches(), 0
	for _, parent := range launches.Parents(0) {
		indexed += launches.Count(parent, launch.Queued, launch.Active, launch.Finished)
		j := c.s.Job(parent)
		if j == nil || j.Stopped {
			continue
		}
		if launches.First(parent, launch.Queued) != "" {
			c.that(launches.MustQueue(j), "job %q has a queued run and a free turn", parent)
		}
	}
	c.that(indexed == launches.Len(), "%d of %d runs have a stage", indexed, launches.Len())
	for _, j := range c.s.jobs.all() {
		if run := j.current(); run.IsRun() {
			c.that(run.Run.HasTurn() || c.s.counters(j.handle).live == 0, "run %q is live out of turn", j.name)
			c.that(!c.s.finished(j.name) || run.Run.FinishIndex != 0, "run %q has finished unnoticed", j.name)
		}
	}
}

// quotas checks each namespace's usage against its live allocations.
func (c *checker) quotas() {
	want := map[string]api.QuotaUsage{}
	c.s.allocations.rows.Scan(func(a allocation) bool {
		if name := api.NamespaceOf(c.s.names[a.job]); a.live() {
			want[name] = want[name].AddInstances(1, a.held)
			if parent := string(api.RootNamespace(name)); parent != name {
				want[parent] = want[parent].AddInstances(1, a.held)
				c.that(c.s.Preview(name) != nil, "namespace %s has instances, but is no preview", name)
			}
		}
		return true
	})
	for _, name := range c.s.Namespaces() {
		used := c.s.namespace(name).Used
		c.that(used == want[name], "job counters in namespace %s add up to %v, want %v", name, used, want[name])
		if row, ok := c.s.quotas.get(api.RootNamespace(name)); ok && !api.IsPreview(name) {
			c.that(row.Quota != api.Quota{}, "namespace %s has a quota with no limits", name)
			c.that(row.Used == want[name], "quota usage of namespace %s is %v, want %v", name, row.Used, want[name])
		}
	}
}

// hostJobs checks that exactly the jobs with host access mark their namespaces.
func (c *checker) hostJobs() {
	want := newHostJobs()
	for _, j := range c.s.jobs.all() {
		if j.reachesHost() {
			want.Set(hostJobNamed(j.name))
		}
	}
	got := c.s.hostJobs.Items()
	c.that(slices.Equal(got, want.Items()), "the jobs with host access are %v, want %v", got, want.Items())
}

// storedBytes checks each namespace's running total against its rows.
func (c *checker) storedBytes() {
	got, want := c.s.stored.Items(), c.s.countStored().Items()
	c.that(slices.Equal(got, want), "the namespaces store %v bytes, want %v", got, want)
}

// routes checks that the route index matches the jobs, and that no claims conflict.
func (c *checker) routes() {
	var want []routeRow
	var claims api.RouteClaimSet
	for _, j := range c.s.jobs.all() {
		if row := routeRowOf(j); !row.empty() {
			want = append(want, row)
			err := claims.Add(row.claims...)
			c.that(err == nil, "job %s holds a conflicting claim: %v", j.name, err)
		}
	}
	got := c.s.routes.Items()
	c.that(len(got)+len(want) == 0 || reflect.DeepEqual(got, want), "the route index is %v, want %v", got, want)
}

// Check verifies all invariants of a snapshot and returns any violations. It visits every row, so it is only used in
// tests. It is part of this package because it accesses private indexes and counters. The linker removes it from the
// binary.
func Check(s *Snapshot) []error {
	c := &checker{s: s, nodes: map[uint32]*nodeSum{}}
	c.allocations()
	c.slots()
	c.nodeRows()
	c.ports()
	c.nodeIndex()
	c.devices()
	c.volumes()
	c.volumeRows()
	c.jobRows()
	c.runs()
	c.quotas()
	c.storedBytes()
	c.hostJobs()
	c.routes()
	c.evaluations()
	c.requests()
	c.deployments()
	c.timelines()
	return c.errs
}

type checker struct {
	s     *Snapshot
	errs  []error
	nodes map[uint32]*nodeSum // Don't iterate over this map, or the result would be nondeterministic.
}

// nodeSum holds allocation totals for a single node.
type nodeSum struct {
	held          api.Resources
	live, running int32
	ports         int
	// devices maps each device handle to its reserved share, in thousandths. It is only used for lookups.
	devices map[uint32]int
}

func (c *checker) that(ok bool, format string, args ...any) {
	if !ok {
		c.errs = append(c.errs, fmt.Errorf(format, args...))
	}
}

// issued reports whether id has already been issued.
func (c *checker) issued(id api.ID) bool {
	return id != 0 && id <= api.MakeID(c.s.epoch, c.s.counter)
}

func (c *checker) allocations() {
	t := &c.s.allocations
	c.that(t.bySlot.Len() == t.rows.Len(), "the slot index has %d entries for %d allocations", t.bySlot.Len(),
		t.rows.Len())
	c.that(t.byNode.Len() == t.rows.Len(), "the node index has %d entries for %d allocations", t.byNode.Len(),
		t.rows.Len())
	t.rows.Scan(func(a allocation) bool {
		c.allocation(&a)
		return true
	})
	t.trackers.Scan(func(row tracker) bool {
		_, ok := t.get(row.id)
		c.that(ok && row.RescheduleTracker != (model.RescheduleTracker{}),
			"reschedule count refers to allocation %d, which does not exist or was never rescheduled", row.id)
		return true
	})
	t.messages.Scan(func(r messages) bool {
		_, ok := t.get(r.id)
		c.that(ok, "status messages refer to unknown allocation %d", r.id)
		return true
	})
}

func (c *checker) allocation(a *allocation) {
	c.that(c.issued(a.id), "allocation ID %d was never issued: the counter is at %d.%d", a.id, c.s.epoch,
		c.s.counter)
	c.that(a.create <= a.assigned && a.assigned <= a.modify && a.modify <= c.s.index,
		"allocation %d was created at index %d, assigned at %d and modified at %d, but the state is at %d",
		a.id, a.create, a.assigned, a.modify, c.s.index)
	c.that(model.HealthOf(a.phase, a.health) == a.health, "allocation %d is %v, but its health status is %v",
		a.id, a.phase,
		a.health)
	_, inSlot := c.s.allocations.bySlot.Get(a.slotKey())
	_, onNode := c.s.allocations.byNode.Get(a.nodeKey())
	c.that(inSlot, "allocation %d is not in the slot index", a.id)
	c.that(onNode, "allocation %d is not in the node index", a.id)
	c.that(a.followed || c.s.allocations.newest(a.job, a.task, a.slot) == a.id,
		"allocation %d is not the newest in its slot, but its 'followed' flag is not set", a.id)
	j := c.s.jobs.get(c.s.names[a.job])
	c.that(j.current() != nil, "allocation %d refers to unknown job %q", a.id, c.s.names[a.job])
	if a.live() {
		v := j.version(uint64(a.version))
		c.that(v != nil && v.task(a.task) >= 0, "allocation %d is live, but version %d of job %q was deleted", a.id,
			a.version, c.s.names[a.job])
	}
	n, ok := c.s.nodes.get(c.s.names[a.node])
	c.that(ok && n.handle == a.node, "allocation %d is on node %q, but that node does not exist", a.id,
		c.s.names[a.node])
	if ok && n.node.Status == api.NodeDown {
		kept := n.node.Disconnected() && a.desired == api.DesiredRun
		c.that(!a.live() || kept, "allocation %d is live, but node %s is down", a.id, n.id)
	}
	c.that(n.touched >= a.modify,
		"node %s was last modified at index %d, but its allocation %d was modified at index %d", n.id,
		n.touched, a.id, a.modify)
	sum := c.nodes[a.node]
	if sum == nil {
		sum = &nodeSum{devices: map[uint32]int{}}
		c.nodes[a.node] = sum
	}
	if !a.live() {
		return
	}
	sum.held = sum.held.Add(a.held)
	sum.live++
	if a.phase == api.PhaseRunning {
		sum.running++
	}
	for _, d := range c.s.claimsOf(a.id) {
		sum.devices[d.device] += int(d.share)
	}
	ports := map[uint16]bool{}
	for _, b := range c.s.ports.bindingsOf(a.id) {
		for want := range b.heldBy(a.node) {
			ports[want.port] = true
			held, _ := c.s.ports.held.Get(want)
			c.that(held == want, "port %d is assigned to allocation %d but is not reserved", want.port, a.id)
		}
	}
	sum.ports += len(ports)
}

// slots checks that each slot has at most one live allocation, plus at most one live replacement.
func (c *checker) slots() {
	var slot slotKey
	var holder allocation
	ended, surplus, third := 0, 0, false
	node := uint32(0) // node that owns the current slot; system jobs only
	// For system jobs, track which slot each task uses on each node. The map reuses slotKey, storing the node handle in
	// the slot field.
	nodes := map[slotKey]uint32{}
	leave := func() {
		if ended > keptEnded && surplusOf(c.s.endedOf(slot.job, slot.task, slot.slot)) > 0 {
			surplus++
			_, ok := c.s.allocations.surplus.Get(slot)
			c.that(ok, "slot %d of %s/%s has %d terminal allocations but is not marked for deletion", slot.slot,
				c.s.names[slot.job], c.s.names[slot.task], ended)
		}
	}
	c.s.allocations.bySlot.Scan(func(k slotKey) bool {
		if !k.sameSlot(slot) {
			leave()
			slot = slotKey{job: k.job, task: k.task, slot: k.slot}
			holder = allocation{}
			ended, third, node = 0, false, 0
		}
		a, ok := c.s.allocations.get(k.id)
		c.that(ok, "the slot index contains allocation %d, which does not exist", k.id)
		if c.s.jobs.get(c.s.names[k.job]).everyNode() && node == 0 {
			node = a.node
			pos := slotKey{job: k.job, task: k.task, slot: node}
			other, twice := nodes[pos]
			c.that(!twice, "slots %d and %d of %s/%s are both on node %s", other, k.slot, c.s.names[k.job],
				c.s.names[k.task], c.s.names[node])
			nodes[pos] = k.slot
		}
		c.that(node == 0 || a.node == node, "slot %d of %s/%s is on both node %s and node %s", k.slot,
			c.s.names[k.job], c.s.names[k.task], c.s.names[node], c.s.names[a.node])
		switch {
		case !a.live():
			ended++
		case holder.id == 0:
			holder = a
		default:
			c.that(a.replaces == holder.id, "slot %d of %s/%s has two live allocations, %d and %d", k.slot,
				c.s.names[k.job], c.s.names[k.task], holder.id, a.id)
			c.that(!third, "slot %d of %s/%s has three live allocations", k.slot, c.s.names[k.job], c.s.names[k.task])
			third = true
		}
		return true
	})
	leave()
	c.that(c.s.allocations.surplus.Len() == surplus, "%d slots are marked for deletion, want %d",
		c.s.allocations.surplus.Len(), surplus)
}

func (c *checker) nodeRows() {
	c.s.nodes.rows.Scan(func(n nodeRow) bool {
		sum := c.nodes[n.handle]
		if sum == nil {
			sum = &nodeSum{}
		}
		_, away := slices.BinarySearch(c.s.nodes.disconnected, n.handle)
		c.that(away == n.node.Disconnected(),
			"node %s has disconnected=%v, but its membership in the disconnected set is %v",
			n.id, n.node.Disconnected(), away)
		c.that(n.id == n.node.ID && c.s.names[n.handle] == n.id, "handle for node %s resolves to %q", n.id,
			c.s.names[n.handle])
		c.that(n.held == sum.held, "counter for node %s shows %v reserved, but its allocations reserve %v",
			n.id, n.held, sum.held)
		c.that(n.live == sum.live && n.running == sum.running,
			"counters for node %s show %d live and %d running allocations, want %d and %d",
			n.id, n.live, n.running, sum.live, sum.running)
		c.that(excessOf(&n).Fits(n.excess),
			"node %s is overcommitted: %v reserved out of %v (allowed excess after shrinking: %v)",
			n.id, n.held, n.node.Resources, n.excess)
		return true
	})
}

// ports checks that every port in use belongs to a live allocation. The converse is verified by checker.allocation.
func (c *checker) ports() {
	byNode := map[uint32]int{}
	c.s.ports.held.Scan(func(p heldPort) bool {
		a, ok := c.s.allocations.get(p.owner)
		c.that(ok && a.live() && a.node == p.node,
			"port %d on node %s is reserved for allocation %d, which is not live on that node",
			p.port, c.s.names[p.node], p.owner)
		byNode[p.node]++
		return true
	})
	c.s.nodes.rows.Scan(func(n nodeRow) bool {
		want := 0
		if sum := c.nodes[n.handle]; sum != nil {
			want = sum.ports
		}
		c.that(byNode[n.handle] == want, "node %s has %d reserved ports, but its allocations have %d", n.id,
			byNode[n.handle], want)
		return true
	})
	last := api.ID(0)
	c.s.ports.bindings.Scan(func(b binding) bool {
		_, ok := c.s.allocations.get(b.owner)
		c.that(ok || b.owner == last, "ports are assigned to unknown allocation %d", b.owner)
		last = b.owner
		return true
	})
	c.that(c.s.ports.quarantine.Len() == c.s.ports.expiry.Len(), "found %d quarantined ports but %d expiration times",
		c.s.ports.quarantine.Len(), c.s.ports.expiry.Len())
	c.s.ports.quarantine.Scan(func(q quarantine) bool {
		_, ok := c.s.ports.expiry.Get(q)
		c.that(ok && q.until > c.s.now, "quarantine for port %d on node %s has expired or has no expiration time",
			q.port,
			c.s.names[q.node])
		return true
	})
}

func (c *checker) jobRows() {
	c.s.jobs.rows.Scan(func(j *job) bool {
		t := c.s.counters(j.handle)
		fresh := c.s.countOf(j)
		c.that(t.counts == fresh.counts && t.healthy == fresh.healthy && t.occupied == fresh.occupied &&
			t.live == fresh.live && t.wanted == fresh.wanted,
			"counters for job %q are %v, %d, %d, %d, %d, want %v, %d, %d, %d, %d", j.name, t.counts, t.healthy,
			t.occupied, t.live, t.wanted, fresh.counts, fresh.healthy, fresh.occupied, fresh.live, fresh.wanted)
		c.that(t.unhealthy == fresh.unhealthy && t.answering == fresh.answering && t.failing == fresh.failing,
			"health counters for job %q are %+v, want %+v", j.name, t, fresh)
		c.that(t.current == fresh.current && t.currentHealthy == fresh.currentHealthy,
			"counters for job %q show %d up-to-date instances (%d healthy), want %d (%d healthy)",
			j.name, t.current, t.currentHealthy,
			fresh.current, fresh.currentHealthy)
		for i, v := range j.versions {
			c.that(v.job.Name == j.name && v.job.Version < j.next, "job %q contains version %d of job %q", j.name,
				v.job.Version, v.job.Name)
			c.that(i == 0 || v.job.Version < j.versions[i-1].job.Version, "the versions of job %q are out of order",
				j.name)
		}
		return true
	})
	c.s.jobs.completed.Scan(func(row completedSlots) bool {
		j := c.s.jobs.get(c.s.names[row.job])
		known := false
		for i := range j.versions {
			if k := j.versions[i].task(row.task); k >= 0 && j.versions[i].lineages[k] == row.lineage {
				known = true
			}
		}
		c.that(known, "completed slots for job %q refer to an unknown version", j.name)
		return true
	})
}

func (c *checker) evaluations() {
	t := &c.s.evaluations
	kept, open := map[string]int32{}, map[string]api.ID{}
	pending, blocked, progressed, reserving, timers := 0, 0, 0, 0, 0
	t.rows.Scan(func(r evaluationRow) bool {
		e := r.e
		j := c.s.jobs.get(e.Job)
		c.that(c.issued(e.ID), "evaluation ID %d was never issued", e.ID)
		c.that(j.current() != nil, "evaluation %d refers to unknown job %q", e.ID, e.Job)
		if j == nil {
			return true
		}
		kept[e.Job]++
		_, indexed := t.byJob.Get(evaluationKey{j.handle, e.ID})
		c.that(indexed, "evaluation %d is not in the job index", e.ID)
		if e.Status.Open() {
			c.that(open[e.Job] == 0, "job %q has two open evaluations, %d and %d", e.Job, open[e.Job], e.ID)
			open[e.Job] = e.ID
		}
		switch e.Status {
		case api.EvalPending:
			pending++
			c.that(isQueued(t.pending, queued{rank(e), 0, e.ID}), "pending evaluation %d is not in its queue", e.ID)
		case api.EvalBlocked:
			blocked++
			c.that(isQueued(t.blocked, queued{rank(e), e.SeenIndex, e.ID}),
				"blocked evaluation %d is not in its queue",
				e.ID)
		case api.EvalWaiting:
			c.that(!e.WakeAt.IsZero(), "waiting evaluation %d has no wake-up time", e.ID)
		}
		if e.Status == api.EvalBlocked || e.Status == api.EvalWaiting {
			moved := e.SeenIndex < c.s.counters(j.handle).progress
			if moved {
				progressed++
			}
			if e.NumReserved() > 0 {
				reserving++
				c.that(isQueued(t.reserving, queued{rank(e), 0, e.ID}),
					"evaluation %d has reservations but is not in the reservation queue", e.ID)
			}
			c.that(isQueued(t.progressed, queued{rank(e), 0, e.ID}) == moved,
				"evaluation %d is inconsistent with the job progress queue", e.ID)
		}
		if a := timerOf(e); a.id != 0 {
			timers++
			_, set := t.timers.Get(a)
			c.that(set, "evaluation %d has a wake-up time but no timer", e.ID)
		}
		return true
	})
	c.that(t.byJob.Len() == t.rows.Len(), "the job index has %d entries for %d evaluations", t.byJob.Len(),
		t.rows.Len())
	c.that(t.timers.Len() == timers, "there are %d timers for %d evaluations with a wake-up time", t.timers.Len(),
		timers)
	c.that(t.pending.Len() == pending && t.blocked.Len() == blocked && t.progressed.Len() == progressed &&
		t.reserving.Len() == reserving,
		"the queues contain %d, %d, %d and %d evaluations, want %d, %d, %d and %d", t.pending.Len(), t.blocked.Len(),
		t.progressed.Len(), t.reserving.Len(), pending, blocked, progressed, reserving)
	c.s.jobs.rows.Scan(func(j *job) bool {
		sum := c.s.counters(j.handle)
		c.that(sum.kept == kept[j.name] && sum.open == open[j.name],
			"counters for job %q show %d evaluations (%d open), want %d (%d open)",
			j.name, sum.kept, sum.open, kept[j.name], open[j.name])
		_, overLimit := t.overLimit.Get(j.handle)
		c.that(overLimit == (sum.kept > keptEvaluations), "job %q has %d evaluations, but its over-limit flag is %v",
			j.name, sum.kept, overLimit)
		return true
	})
}

// deployments checks that every active deployment is its job's latest deployment and targets the current version.
func (c *checker) deployments() {
	of := map[string]int{}
	c.s.deployments.Each(func(d *model.Deployment) bool {
		of[d.Job]++
		j := c.s.Job(d.Job)
		c.that(c.issued(d.ID) && j != nil, "deployment ID %d was never issued, or job %q does not exist",
			d.ID, d.Job)
		c.that(!d.Status.Active() || (c.s.Deployment(d.Job) == d && !j.Stopped),
			"deployment %d for job %q is %s, but version %d is not the current version",
			d.ID, d.Job, d.Status, d.Version)
		if d.Status == api.DeploymentSuccessful && deployment.Proven(d) {
			v := c.s.JobVersion(d.Job, d.Version)
			c.that(v == nil || v.Stable,
				"deployment %d for job %q succeeded, but version %d is not stable", d.ID, d.Job, d.Version)
		}
		c.that(of[d.Job] <= model.KeptDeployments, "job %q has too many deployments: %d", d.Job, of[d.Job])
		return true
	})
}

func isQueued(t rowtree.Dense[queued], l queued) bool {
	_, ok := t.Get(l)
	return ok
}

func (c *checker) requests() {
	ids := map[string]bool{}
	c.s.requests.rows.Scan(func(q *request) bool {
		c.that(!ids[q.id], "duplicate request %q", q.id)
		ids[q.id] = true
		return true
	})
	c.that(len(ids) <= rememberedRequests, "too many entries in the request deduplication table: %d", len(ids))
}

func (c *checker) timelines() {
	rows := map[string]int{}
	c.s.timeline.Scan(func(number uint64, m *model.TimelineEntry) bool {
		c.that(c.s.jobs.get(m.Job).current() != nil, "timeline entry %d refers to unknown job %q", number,
			m.Job)
		inPast := m.Since <= m.At && m.At <= c.s.now && m.Index <= c.s.index
		c.that(m.Type.InTimeline() && m.Count > 0 && inPast,
			"timeline entry %d for job %q is invalid: type %v, count %d, time range %d to %d",
			number, m.Job, m.Type, m.Count,
			m.Since, m.At)
		rows[m.Job]++
		return true
	})
	c.s.jobs.rows.Scan(func(j *job) bool {
		c.that(rows[j.name] <= timeline.MaxEntries, "job %q has too many timeline entries: %d", j.name, rows[j.name])
		return true
	})
}

// volumeRows checks the rules of volume/DESIGN.md, and the indexes.
func (c *checker) volumeRows() {
	t := &c.s.volumes
	places, bindings := map[volumeOnNode]bool{}, 0
	for _, v := range c.s.Volumes() {
		c.that(v.Owner != "" && len(v.Copies) > 0, "volume %s has no owner or no copy", v.Name)
		c.that(v.Kind != api.VolumeOwn || c.s.OwnVolume(v.Name).ID == v.ID, "two volumes are named %s", v.Name)
		for i, held := range v.Copies {
			c.volumeCopy(&v, &v.Copies[i])
			places[volumeOnNode{held.NodeID, refOf(&v)}] = true
		}
		bound := t.bindingsOfVolume(&v)
		bindings += len(bound)
		if v.Home() == nil || v.Kind == api.VolumePerNode {
			c.that(len(bound) == 0, "slots are bound to volume %s, which has no home for them", v.Name)
			continue
		}
		c.that(slices.ContainsFunc(bound, func(b slotBinding) bool { return b.Job == v.Owner }),
			"the owner of volume %s is not bound to it", v.Name)
	}
	c.that(bindings == t.bySlot.Len() && bindings == t.byVolume.Len(), "a binding has no volume")
	c.that(len(places) == t.byNode.Len(), "the index of copies has %d rows, want %d", t.byNode.Len(), len(places))
	for n := range c.s.Nodes() {
		for _, v := range n.Volumes {
			c.that(v.State == c.s.stateOf(n.ID, &v), "volume %s on node %s has the wrong state", v.Name, n.Name)
		}
	}
	for _, v := range c.s.BackedUpVolumes() {
		c.that(v.Ref.ID != "", "backups belong to no volume with a home")
	}
}

func (c *checker) volumeCopy(v *api.Volume, held *api.Copy) {
	what := fmt.Sprintf("the %s copy of volume %s on %s", held.State, v.Name, held.NodeName)
	if held.State.IsHome() {
		c.that(held == v.Home(), "%s is a second home", what)
		c.that(c.s.VolumeAt(held.NodeID, v.Name).ID == v.ID, "%s is another volume's home too", what)
	}
	switch n := c.s.Node(held.NodeID); held.State {
	case api.CopyCurrent, api.CopyReplaced, api.CopyConflicting:
		c.that(n != nil && n.Volume(v.Name) != nil && n.Volume(v.Name).ID == held.ID, "no node reports %s", what)
	case api.CopyTrashed:
		listed := func(t api.TrashedCopy) bool { return t.ID == held.ID }
		c.that(n != nil && slices.ContainsFunc(n.Trash, listed), "no node reports %s", what)
	case api.CopyStandby:
		isLive := held.ID == v.Standby.ID && v.Home() != nil
		c.that(isLive || (n != nil && slices.Contains(n.Standbys, held.ID)), "no node reports %s", what)
	case api.CopyIncoming:
		c.that(slices.Contains(c.s.volumes.locked(held.NodeID), v.Name), "no move fills %s", what)
	}
}
