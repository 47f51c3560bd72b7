package scheduler

import (
	"slices"

	"cube/api"
	"cube/internal/model"
)

// request holds a task's placement requirements.
type request struct {
	view  *view
	job   *api.Job
	task  *api.Task
	seed  uint64 // seed is used to break ties between nodes with equal scores.
	shape []byte // shape encodes the fixed filters and device conditions. It is part of the key for cached node scores.

	// Fixed filters are checked first. Their results do not change within a batch and are stored as bitmaps. The
	// remaining filters and resources are checked next. Dynamic ports are checked only on the chosen node.
	fixed    []filter
	others   []filter
	feasible bitmap // nodes that pass all fixed filters
	allowed  bitmap // nodes on which existing instances may keep running

	dynamic  int  // number of dynamic ports
	distinct bool // at most one instance per node
	// hosts marks the nodes on which an existing instance is being kept. It is only set if the task is limited to one
	// instance per node.
	hosts []bool
	// unchanged memoizes reconciler.unchanged by job version.
	unchanged map[uint64]bool
	// needsReload memoizes reconciler.needsReload by job version.
	needsReload map[uint64]bool
	// awaitsReload holds the outdated instances that the rolling update will reload rather than replace.
	awaitsReload map[api.ID]bool
	// before is the request for the previous version of the task. It is set only while the deployment is on hold.
	before     *request
	waits      bool        // the task has to wait for its dependencies
	waitFailed bool        // see wait.failed
	devices    []deviceAsk // one per device request
	chosen     []int       // scratch buffer for device indexes

	bound    bindings
	narrowed bool // true if the request is tied to nodes; see forSlot and reconciler.request

	turns []int32 // number of instances that round-robin has placed on each node
}

func newRequest(v *view, job *api.Job, t *api.Task) *request {
	r := &request{view: v, job: job, task: t, seed: hashString(job.Name), allowed: newBitmap(len(v.nodes))}
	// Start with all nodes: set every bit, then clear the bits after the last node.
	for i := range r.allowed {
		r.allowed[i] = ^uint64(0)
	}
	for i := len(v.nodes); i < 64*len(r.allowed); i++ {
		r.allowed[i>>6] &^= 1 << (i & 63)
	}
	r.feasible = slices.Clone(r.allowed)

	r.requireChosenNode()
	r.requireReady()
	r.requireDatacenter()
	r.requireDriver()
	r.requireImages()
	r.requireAllow()
	r.requireRoomForPreview()
	for _, c := range t.Constraints {
		if c.Operator == api.OpDistinctHosts {
			r.distinct = true
		} else {
			r.requireConstraint(c)
		}
	}
	if r.distinct {
		r.hosts = make([]bool, len(v.nodes))
		r.requireDistinctHosts()
	}
	for _, p := range t.Ports {
		r.dynamic += inDynamicRange(p)
		if p.Static != 0 {
			r.requirePort(p)
		}
	}
	for i := range t.Devices {
		r.requireDevice(&t.Devices[i])
	}
	for _, claim := range api.VolumeClaims(t.Volumes) {
		r.requireVolume(claim)
	}
	for _, m := range api.VolumeClaims(t.SharedMounts) {
		r.requireSharedDirectory(m)
	}
	r.loadBindings()
	return r
}

// canReplace reports whether a replacement would fit on any node once the old instance has stopped. The old instance's
// resources are treated as free, but its ports and devices are not.
func (r *request) canReplace(old *model.AllocationRow) bool {
	if r.fitsAfterStop(old) {
		return true
	}
	if r.job.Type.EveryNode() {
		return false // The slot is tied to its node.
	}
	for node := range r.view.nodes {
		if r.feasible.has(node) && r.fits(node) {
			return true
		}
	}
	return false
}

// fitsAfterStop reports whether the old instance's node passes the fixed filters, and has enough resources for a new
// instance once the old one has stopped.
func (r *request) fitsAfterStop(old *model.AllocationRow) bool {
	node := old.NodeOrdinal
	if node < 0 || !r.feasible.has(node) {
		return false
	}
	return r.task.Reserved().Fits(r.view.free[node].Add(old.Held))
}

// markKept records that an instance is being kept on the given node.
func (r *request) markKept(node int) {
	if r.distinct && node >= 0 {
		r.hosts[node] = true
	}
}

// assign allocates resources for one instance on the given node.
func (r *request) assign(node int, g grant) {
	v := r.view
	v.assign(node, r.task.Reserved(), g)
	v.useVolumes(node, r.task.Volumes)
	r.claimVolumes(node)
	r.chargePorts(node)
	v.counts.touch(node)
	v.counts.task[node]++
	v.counts.job[node]++
	v.counts.live[node]++
	if r.turns != nil {
		r.turns[node]++
		v.lastRotated = node
	}
}
