// Package scheduler decides what runs where. Schedule is a pure function that returns a plan for a state and a batch of
// evaluations. The same arguments give the same plan on every machine. The package does not read the clock, use random
// numbers or do any I/O. An optional Cache speeds up repeated calls without affecting the plans.
//
// These are the steps for an evaluation:
//
//	reconcile   compares a job with its allocations, slot by slot, and decides what to stop, keep, update or place
//	request     contains a task's requirements: filters over a columnar view of the nodes, with explanations
//	score       rates nodes with an algorithm, affinities and spreads
//	ratings     caches scores for requests of the same shape, and is used to place the first instances
//	ranking     keeps the feasible nodes in a heap, takes the best one and updates only the changed nodes
//	preempt     chooses lower-priority instances to preempt if there is no room
//	explain     explains why instances could not be placed
//
// See DESIGN.md for the design decisions and their trade-offs.
package scheduler

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"time"

	"cube/api"
	"cube/scheduler/preempt"
)

// State is an immutable view of the cluster. Its methods never fail. It is implemented by *fsm.Snapshot, and by
// schedtest.World for tests.
type State interface {
	// Index returns the log index of the view. It becomes the plan's BaseIndex.
	Index() uint64
	// Job returns the current version of a job, or nil if the job does not exist.
	Job(name string) *api.Job
	// JobVersion returns a stored version of a job, or nil if it no longer exists.
	JobVersion(name string, version uint64) *api.Job
	// Nodes yields all nodes with their used resources, sorted by node ID. The position of a node is its ordinal. Nodes
	// are never modified in place. When a node changes, Nodes yields a new *api.Node for it.
	Nodes() iter.Seq2[*api.Node, api.Resources]
	// DevicesHeld yields the ordinal of each node with devices, and the used thousandths of each device. The devices
	// are in the order of the node's groups and their IDs. The slice is only valid until the next iteration.
	DevicesHeld() iter.Seq2[int, []int16]
	// VolumesHeld returns the current users of each volume on a node, keyed by volume name. It is only called for tasks
	// that request volumes.
	VolumesHeld(node int) map[string]api.VolumeUsers
	// VolumeBindings yields the bindings of a job for one volume, sorted by slot and task. owner is Job.VolumeOwner.
	VolumeBindings(owner, volume string) iter.Seq[api.VolumeBinding]
	// JobRows yields all live allocations of a job, and the latest one of each slot. They are sorted by task, slot and
	// ID.
	JobRows(job string) iter.Seq[api.AllocationRow]
	// RescheduleHistory returns the history of an ended instance.
	RescheduleHistory(id api.ID) api.RescheduleHistory
	// StartedAt returns when the last run of an instance started, in Unix milliseconds by its node's clock. It returns
	// 0 if the instance has not started. It is rarely called.
	StartedAt(id api.ID) int64
	// Completed reports whether a slot of a batch job has completed in this version. Completed slots never run again.
	Completed(job, task string, version uint64, slot uint32) bool
	// Deployment returns the deployment of a job's current version, or nil if there is none.
	Deployment(job string) *api.Deployment
	// PortHeld reports whether a host port is in use on the node with the given ordinal.
	PortHeld(node int, port int) bool
	// NodeRows yields the allocations on a node that have changed since the given index, or all of them if the index is
	// 0. It is only called for a few nodes, and only if preemption is enabled.
	NodeRows(node string, since uint64) iter.Seq[api.AllocationRow]
	// Rebalancing returns the current rebalance, or nil.
	Rebalancing() *api.Rebalance
	// WithReservations yields all blocked evaluations with reserved resources, highest priority first.
	WithReservations() iter.Seq[*api.Evaluation]
	// Quarantine returns how long a host port is avoided after a program outside Cube was found to be using it. It
	// returns 0 if the port is not avoided.
	Quarantine(node int, port int) time.Duration
}

// Options contains the settings for Schedule.
type Options struct {
	// Algorithm is used for jobs that do not specify one. The default is binpack.
	Algorithm string
	// Load returns the measured load of a node, or false if it is unknown. The load is only used to rank nodes, not to
	// decide whether an instance fits. Load must return the same values during the whole call. If it is nil, the load
	// of all nodes is unknown.
	Load func(nodeID string) (api.NodeLoad, bool)
	// Now is the current time in Unix nanoseconds. It is used for delays and deadlines, none of which expire if it is
	// 0.
	Now int64
	// MaxPlacements limits the number of changes in a plan, so that the plan fits into a log entry. Placements, stops
	// and in-place updates all count. 0 means no limit. Evaluations that do not fit are left out of the plan. If only a
	// part of an evaluation fits, it stays pending.
	MaxPlacements int
	// Preempt lists the job types that may preempt lower-priority jobs if there is no room.
	Preempt []api.JobType
	// Cache is optional. It speeds up repeated calls without affecting the plans.
	Cache *Cache
}

// Schedule returns a plan for a batch of evaluations. It processes them by priority, then by age. The same arguments
// always give the same plan. Earlier evaluations can take resources that later ones need. If a job has several
// evaluations, only the first one is processed, because the second one would not see its changes. The others remain
// open.
//
// If the scheduler panics on an evaluation, the evaluation fails with that reason. Other evaluations are not affected.
// Schedule does not modify anything that s returns.
func Schedule(s State, evaluations []*api.Evaluation, o Options) *api.Plan {
	b := &batch{state: s, options: o, plan: &api.Plan{BaseIndex: s.Index()}, budget: o.MaxPlacements}
	if b.budget <= 0 {
		b.budget = math.MaxInt
	}
	ordered := slices.Clone(evaluations)
	slices.SortFunc(ordered, func(x, y *api.Evaluation) int {
		return cmp.Or(cmp.Compare(y.Priority, x.Priority), cmp.Compare(x.ID, y.ID))
	})
	b.reserved = reserved(s, ordered)
	seen := make(map[string]bool, len(ordered))
	for _, e := range ordered {
		if b.budget == 0 {
			break
		}
		if !seen[e.Job] {
			seen[e.Job] = true
			b.plan.Jobs = append(b.plan.Jobs, b.attempt(e))
		}
	}
	o.Cache.release(b.view)
	return b.plan
}

// batch holds the state of a single Schedule call.
type batch struct {
	state    State
	options  Options
	plan     *api.Plan
	view     *view             // nil until needed, and after a panic
	capacity *preempt.Capacity // nil until needed
	reserved []*api.Evaluation // other evaluations with reservations, highest priority first
	applied  int               // number of entries in reserved that have been applied to the view
	// awaited contains the part of each node's reserved resources that stopping instances still use.
	awaited map[int]api.Resources
	budget  int // number of changes that still fit into the plan
}

// attempt processes one evaluation. If it panics, only that evaluation fails. The inconsistent view is then discarded
// and rebuilt from the state and the plan so far.
func (b *batch) attempt(e *api.Evaluation) (result api.JobPlan) {
	left := b.budget
	defer func() {
		if r := recover(); r != nil {
			b.view, b.budget = nil, left
			result = api.JobPlan{Evaluation: e.ID, Job: e.Job, Status: api.EvalFailed, Message: panicReason(r)}
		}
	}()
	if b.view == nil {
		b.view = b.options.Cache.acquire(b.state, b.options)
		for i := range b.plan.Jobs {
			for _, p := range b.plan.Jobs[i].Placements {
				b.view.assign(b.view.ordinal(p.Node), p.Held, grant{p.Ports, p.Devices})
			}
			b.applyReservations(b.plan.Jobs[i].Job, b.plan.Jobs[i].Reservations)
		}
		b.applied = 0
	}
	for ; b.applied < len(b.reserved) && b.reserved[b.applied].Priority >= e.Priority; b.applied++ {
		b.applyReservations(b.reserved[b.applied].Job, b.reserved[b.applied].Reservations)
	}
	return b.process(e)
}

func (b *batch) process(e *api.Evaluation) api.JobPlan {
	job := b.state.Job(e.Job)
	result := api.JobPlan{Evaluation: e.ID, Job: e.Job, Status: api.EvalComplete}
	if job != nil {
		result.JobModifyIndex = job.ModifyIndex
	}
	c := &reconciler{batch: b, job: job, toReplace: e.Stop, since: e.At, result: &result}
	if e.Cause == api.CauseAllocStop {
		c.by = e.By
	}
	for row := range b.state.JobRows(e.Job) {
		c.rows = append(c.rows, row)
	}
	if job == nil || job.Stopped || job.Launches() {
		c.stopAll()
	} else {
		c.stopUnwanted()
		for _, t := range job.Tasks {
			c.task(t)
		}
	}
	if c.result.WakeAt != 0 && c.result.Status == api.EvalComplete {
		c.result.Status = api.EvalWaiting
	}
	if c.full {
		c.result.Status = api.EvalPending
		c.report(api.ReasonContinued)
	}
	result.Message = api.LimitReason(api.JoinReasons(c.messages...), maxMessage)
	return result
}
