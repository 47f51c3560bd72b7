// Package scheduler decides what runs where. Schedule is a pure function that computes a plan from the cluster state
// and a batch of evaluations. The same arguments produce the same plan on every machine. The package does not read the
// clock, use random numbers or do any I/O. An optional Cache speeds up repeated calls without affecting the plans.
//
// Each evaluation goes through the following steps:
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
	"cube/api/reason"
	"cube/internal/model"
	"cube/scheduler/preempt"
)

// State is an immutable view of the cluster. Its methods never fail. State is implemented by *fsm.Snapshot, and by
// schedtest.World for tests.
type State interface {
	// Index returns the log index of the view. It becomes the plan's BaseIndex.
	Index() uint64
	// Job returns the current version of a job, or nil if the job does not exist.
	Job(name string) *api.Job
	// JobVersion returns the given version of the named job, or nil if that version no longer exists.
	JobVersion(name string, version uint64) *api.Job
	// StableVersion returns the job's latest version whose deployment has succeeded, or nil.
	StableVersion(name string) *api.Job
	// Nodes yields each node and the resources in use on it, sorted by node ID. A node's position in this sequence is
	// its ordinal. Nodes are never modified in place; a changed node is yielded as a new *api.Node.
	Nodes() iter.Seq2[*api.Node, api.Resources]
	// DevicesHeld yields the ordinal and per-device usage, in thousandths, for each node that has devices. Devices
	// appear in the order they are listed in the node's device groups. The slice is valid only until the next
	// iteration.
	DevicesHeld() iter.Seq2[int, []int16]
	// VolumesHeld returns the current users of each volume on a node, keyed by volume name. It is only called for tasks
	// that request volumes.
	VolumesHeld(node int) map[string]api.VolumeUsers
	// VolumeBindings yields a job's bindings for the given volume, sorted by slot and task. owner is the job's
	// VolumeOwner. The volume "" stands for all.
	VolumeBindings(owner, volume string) iter.Seq[api.VolumeBinding]
	// OwnVolume returns the api.VolumeOwn with the given name, or the zero Volume.
	OwnVolume(name string) api.Volume
	// VolumeBindingsOn returns the bindings of all jobs for a volume on the node with the given ID.
	VolumeBindingsOn(node, volume string) []api.VolumeBinding
	// HostBindings returns the host paths that keep a slot of a task on its node.
	HostBindings(j *api.Job, t *api.Task, slot uint32) []api.HostBinding
	// HoldOn returns why the job must stay as it is after a restore of the cluster, or "".
	HoldOn(job string) api.Reason
	// WriteLocks returns the locks on all shared directories.
	WriteLocks() []api.WriteLock
	// VolumeData describes the data in a node's volume. It is only called to explain why a slot is waiting.
	VolumeData(node, volume string) api.VolumeData
	// LostNode returns what selects a node that is down or removed. It is only called to explain, like VolumeData.
	LostNode(id string) string
	// JobRows yields the job's live allocations plus the most recent allocation in each slot, sorted by task, slot and
	// ID.
	JobRows(job string) iter.Seq[model.AllocationRow]
	// RescheduleHistory returns the reschedule history for an instance that has terminated or has not started.
	RescheduleHistory(id api.ID) model.RescheduleHistory
	// StartedAt returns the start time of the instance's most recent run, in Unix milliseconds according to the node's
	// clock, or 0 if the instance has not started. This method is rarely called.
	StartedAt(id api.ID) int64
	// Completed reports whether a batch job's slot has completed for the given version. Completed slots never run
	// again.
	Completed(job, task string, version uint64, slot uint32) bool
	// Deployment returns the deployment for the job's current version, or nil if there is none.
	Deployment(job string) *model.Deployment
	// AwaitsSwitchover reports whether a drain leaves an instance alone, because its standby is going to take over.
	AwaitsSwitchover(id api.ID) bool
	// OneOffs returns the state of the job's release steps and consoles.
	OneOffs(job string) []model.OneOffRun
	// PortHeld reports whether a host port is in use on the node with the given ordinal.
	PortHeld(node int, port int) bool
	// NumPortsHeld returns the number of host ports in use on that node.
	NumPortsHeld(node int) int
	// NodeRows yields the live allocations on a node. It is only called for a few nodes: to preempt, or if a node is
	// short of ports.
	NodeRows(node string) iter.Seq[model.AllocationRow]
	// Quota returns a namespace's limits and usage. The usage only matters if a limit is set.
	Quota(namespace api.Root) api.QuotaStatus
	// Previews returns all previews. Other jobs preempt their instances.
	Previews() []api.Preview
	// Rebalancing returns the current rebalance, or nil.
	Rebalancing() *model.Rebalance
	// WithReservations yields all blocked evaluations with reserved resources, highest priority first.
	WithReservations() iter.Seq[*api.Evaluation]
	// Quarantine returns the quarantine period for a host port that was unexpectedly found to be in use.
	// It returns 0 if the port is not quarantined.
	Quarantine(node int, port int) time.Duration
	// PortHolder identifies the Cube container that was using the port when it was quarantined. It returns "" if the
	// port was held by another program.
	PortHolder(node int, port int) api.Reason
	// ServesRoutes reports whether the edges need their HTTP ports for anything but the given jobs.
	ServesRoutes(except ...string) bool
}

// Options contains the settings for Schedule.
type Options struct {
	// Algorithm is used for jobs that do not specify one. The default is api.DefaultAlgorithm.
	Algorithm string
	// Load returns a node's measured load, or false if it is unknown. Load ranks nodes and sets the pace of updates,
	// but never decides whether an instance fits. Its results must not change during a call to Schedule. If Load is
	// nil, every node's load is treated as unknown.
	Load func(nodeID string) (api.NodeLoad, bool)
	// Now is the current time in Unix nanoseconds, used for delays and deadlines. If Now is 0, delays and deadlines
	// never expire.
	Now int64
	// MaxPlacements limits the number of changes in a plan so that it fits in a single log entry. Placements, stops and
	// in-place updates all count. Zero means no limit. Evaluations that do not fit are left out of the plan, and a
	// partially processed evaluation stays pending.
	MaxPlacements int
	// Usage returns what a namespace's instances have reserved. If it is set, namespaces take turns, and a plan may end
	// early, as if it had reached MaxPlacements.
	Usage func(namespace api.Root) model.Reserved
	// Preempt lists the job types that may preempt lower-priority jobs if there is no room.
	Preempt []api.JobType
	// ReloadAtOnce plans all reloads immediately, ignoring max_parallel. Forecasts use it to compute the final state.
	ReloadAtOnce bool
	// Cache is optional. It speeds up repeated calls without affecting the plans.
	Cache *Cache
}

// Schedule returns a plan for a batch of evaluations, which are processed in order of priority, then by the share of
// their namespace (see Options.Usage), then age. The result is deterministic. Earlier evaluations may consume resources
// that later ones need. Only the first evaluation for each job is processed, because later evaluations would not see
// the changes made by the first. The later evaluations remain open.
//
// If the scheduler panics while processing an evaluation, that evaluation fails with the panic as its reason. Other
// evaluations are not affected. Schedule does not modify any value returned by s.
func Schedule(s State, evaluations []*api.Evaluation, o Options) *model.Plan {
	b := &batch{state: s, options: o, plan: &model.Plan{BaseIndex: s.Index()}, budget: o.MaxPlacements}
	if b.budget <= 0 {
		b.budget = math.MaxInt
	}
	ordered := slices.Clone(evaluations)
	freed := quotaFreedAt(s, ordered)
	slices.SortFunc(ordered, func(x, y *api.Evaluation) int {
		return cmp.Or(cmp.Compare(y.Priority, x.Priority), cmp.Compare(freed[y.Job], freed[x.Job]),
			cmp.Compare(x.ID, y.ID))
	})
	b.shares = takeTurns(s, ordered, o.Usage)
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
	plan     *model.Plan
	view     *view             // created lazily; reset to nil after a panic
	capacity *preempt.Capacity // nil until needed
	reserved []*api.Evaluation // other evaluations with reservations, highest priority first
	// applied is the number of evaluations in b.reserved whose reservations have been subtracted from the view.
	applied int
	// awaited holds the reserved resources on each node that are still in use by stopping instances.
	awaited map[int]api.Resources
	budget  int // number of changes left before the plan is full

	quotas map[api.Root]api.QuotaStatus // by namespace; see quotaOf
	shares fairShares
}

// attempt processes one evaluation. If it panics, only that evaluation fails. The inconsistent view is then discarded
// and rebuilt from the state and the plan so far.
func (b *batch) attempt(e *api.Evaluation) (result model.JobPlan) {
	left := b.budget
	defer func() {
		if r := recover(); r != nil {
			b.view, b.budget = nil, left
			result = model.JobPlan{Evaluation: e.ID, Job: e.Job, Status: api.EvalFailed, Message: panicReason(r)}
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
	for b.applied < len(b.reserved) && b.reserved[b.applied].Priority >= e.Priority {
		other := b.reserved[b.applied]
		b.applyReservations(other.Job, other.Reservations)
		b.applied++
	}
	return b.process(e)
}

func (b *batch) process(e *api.Evaluation) model.JobPlan {
	job := b.state.Job(e.Job)
	result := model.JobPlan{Evaluation: e.ID, Job: e.Job, Status: api.EvalComplete}
	if job != nil {
		result.JobModifyIndex = job.ModifyIndex
	}
	if why := b.state.HoldOn(e.Job); why != "" && job != nil {
		result.Status = api.EvalBlocked
		result.Explanations = []api.Explanation{{Task: job.Tasks[0].Name, Note: why}}
		return result
	}
	c := &reconciler{batch: b, job: job, toReplace: e.Stop, since: e.At, result: &result}
	c.quota = b.quotaOf(api.RootNamespaceOf(e.Job))
	if e.Cause == api.CauseAllocStop {
		c.by = e.By
	}
	for row := range b.state.JobRows(e.Job) {
		c.rows = append(c.rows, row)
	}
	c.reconcile()
	if c.result.WakeAt != 0 && c.result.Status == api.EvalComplete {
		c.result.Status = api.EvalWaiting
	}
	if c.full {
		c.result.Status = api.EvalPending
		c.report(reason.Continued.New())
	}
	if c.quota.Limited() {
		set(&b.quotas, api.RootNamespaceOf(e.Job), c.quota)
	}
	result.Message = reason.Limit(reason.Join(c.messages...), maxMessage)
	return result
}

// reconcile plans the changes to the job's instances.
func (c *reconciler) reconcile() {
	job := c.job
	if job == nil || job.Stopped || job.Launches() {
		c.stopAll()
		return
	}
	if !job.Run.HasTurn() {
		return
	}
	if job.OneOff != nil {
		c.oneOff()
		return
	}
	c.stopUnwanted()
	c.whole = c.findWholeJob()
	if c.moveWhole() {
		return
	}
	for _, t := range job.Tasks {
		c.task(t)
	}
	c.reclaimRoom()
	c.reserveWaiting()
	c.limitWait()
}
