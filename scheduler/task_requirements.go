package scheduler

import (
	"slices"

	"cube/api"
)

// request describes a task for which the scheduler is looking for nodes.
type request struct {
	view  *view
	job   *api.Job
	task  *api.Task
	seed  uint64 // determines the order of equally good nodes
	shape []byte // conditions of the fixed filters and the devices; part of the cache key for ratings

	// Nodes first have to pass the fixed filters, which do not change within a batch and are stored as bitmaps. Then
	// the other filters and the resources are checked. Dynamic ports are only checked on the chosen node.
	fixed  []filter
	others []filter
	open   bitmap // nodes that pass all fixed filters
	stays  bitmap // nodes on which existing instances may stay

	dynamic  int    // number of dynamic ports
	distinct bool   // at most one instance per node
	hosts    []bool // nodes that keep an instance; only set if distinct is true
	// same caches whether the instances of each older version can be kept; see reconciler.same.
	same map[uint64]bool
	// before is the same task in the previous version. It is only set while the deployment is held back.
	before  *request
	waits   bool        // the task has to wait for its dependencies
	devices []deviceAsk // one for each device request of the task
	chosen  []int       // reused buffer for device indexes

	turns []int32 // number of instances that round-robin has placed on each node
}

func newRequest(v *view, job *api.Job, t *api.Task) *request {
	r := &request{view: v, job: job, task: t, seed: hashString(job.Name), stays: newBitmap(len(v.nodes))}
	for i := range r.stays {
		r.stays[i] = ^uint64(0)
	}
	for i := len(v.nodes); i < 64*len(r.stays); i++ {
		r.stays[i>>6] &^= 1 << (i & 63)
	}
	r.open = slices.Clone(r.stays)

	r.askReady()
	r.askDatacenter()
	r.askDriver()
	for _, c := range t.Constraints {
		if c.Operator == api.OpDistinctHosts {
			r.distinct = true
		} else {
			r.askConstraint(c)
		}
	}
	if r.distinct {
		r.hosts = make([]bool, len(v.nodes))
		r.askDistinctHosts()
	}
	for _, p := range t.Ports {
		if p.Static == 0 {
			r.dynamic++
		} else {
			r.askPort(p.Static)
		}
	}
	for i := range t.Devices {
		r.askDevice(&t.Devices[i])
	}
	for i := range t.Volumes {
		r.askVolume(t.Volumes[i])
	}
	return r
}

// fits reports whether a node that passes the fixed filters can run another instance. It ignores dynamic ports.
func (r *request) fits(node int) bool {
	if !r.task.Holds().Fits(r.view.free[node]) {
		return false
	}
	for i := range r.others {
		if !r.others[i].passes(node) {
			return false
		}
	}
	return true
}

// succeeds reports whether a successor could be placed after an instance has stopped, either on the same node or on
// another one that could run it now. Only the resources of the old instance count as free, not its ports and devices.
func (r *request) succeeds(old *api.AllocationRow) bool {
	own := old.NodeOrdinal
	if own >= 0 && r.open.has(own) && r.task.Holds().Fits(r.view.free[own].Add(old.Held)) {
		return true
	}
	for node := 0; node < len(r.view.nodes) && !r.job.Type.EveryNode(); node++ {
		if r.open.has(node) && r.fits(node) {
			return true
		}
	}
	return false
}

// keeps reports whether an instance may stay on a node.
func (r *request) keeps(node int) bool {
	return node >= 0 && r.stays.has(node) && !(r.distinct && r.hosts[node])
}

// kept records that an instance stays on a node.
func (r *request) kept(node int) {
	if r.distinct && node >= 0 {
		r.hosts[node] = true
	}
}

// give assigns a node's resources to an instance.
func (r *request) give(node int, g grant) {
	v := r.view
	v.give(node, r.task.Holds(), g)
	v.hold(node, r.task.Volumes)
	v.counts.note(node)
	v.counts.task[node]++
	v.counts.job[node]++
	v.counts.live[node]++
	if r.turns != nil {
		r.turns[node]++
		v.lastRotated = node
	}
}
