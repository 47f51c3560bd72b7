package model

import (
	"cube/api"
)

// Plan is the scheduler's output for a batch of evaluations. It records the state indexes it is based on. When the plan
// is committed, each placement is verified against the current state, and stale placements are rejected individually.
type Plan struct {
	BaseIndex uint64 // index of the snapshot that the plan is based on
	Jobs      []JobPlan
}

// Empty reports whether the plan changes nothing except evaluations.
func (p *Plan) Empty() bool {
	for i := range p.Jobs {
		j := &p.Jobs[i]
		if len(j.Placements) > 0 || len(j.Stops) > 0 || len(j.InPlace) > 0 || len(j.Preemptions) > 0 {
			return false
		}
	}
	return true
}

// JobPlan is the part of a plan that corresponds to a single evaluation.
type JobPlan struct {
	Evaluation api.ID
	Job        string
	// JobModifyIndex is the job's modify index when the plan was created, or 0 if the job had been deleted. Placements
	// are rejected if the job has changed since then.
	JobModifyIndex uint64
	Status         api.EvaluationStatus // status of the evaluation if nothing is rejected
	Message        api.Reason
	Explanations   []api.Explanation
	Placements     []Placement
	Stops          []Stop
	// WakeAt is the time, in Unix nanoseconds, at which to reevaluate the job if the evaluation is still open. If zero,
	// the job is reevaluated only when something changes.
	WakeAt       int64
	InPlace      []api.ID // allocations to update in place to the job's current version
	Preemptions  []Preemption
	Reservations []api.Reservation // capacity to reserve for the job until its next evaluation
}

// Preemption stops an instance of a lower-priority job to make room for the job being scheduled. It is ignored if the
// preempted job no longer has a lower priority when the plan is committed.
type Preemption struct {
	Allocation api.ID
	Job        string // job that owns the preempted allocation
	Reason     api.Reason
}

// Placement assigns an instance to a node.
type Placement struct {
	Task    string
	Slot    uint32
	Version uint64
	Node    string
	// Replaces holds the ID of the allocation being replaced, or 0 if there is none. If that allocation is live, the
	// same JobPlan also stops it. The stop and the placement are committed atomically.
	Replaces api.ID
	// If the Beside field is true, the old instance keeps running until a later plan stops it.
	Beside  bool
	Tracker RescheduleTracker // previous attempts in this slot
	Held    api.Resources
	Ports   []api.PortBinding
	Devices []api.DeviceClaim // reserved devices, in the order of the task's requests
}

// Stop is an instruction to stop an allocation. The allocation's resources are freed once the client reports that it
// has terminated.
type Stop struct {
	Allocation api.ID
	Reason     api.Reason
}

// Rejection records why a placement was rejected at commit time.
type Rejection struct {
	Job    string
	Task   string
	Slot   uint32
	Node   string
	Reason api.Reason
}

// EvaluationUnrelatedTo reports whether the given allocation is being replaced for a reason other than the event that
// triggered the evaluation. For example, an event on another node can trigger an evaluation during a rolling update. In
// that case, the allocation is replaced because it is older than the given version, not because of the event.
func EvaluationUnrelatedTo(e *api.Evaluation, last *AllocationRow, version uint64) bool {
	switch e.Cause {
	case api.CauseNodeDown, api.CauseNodeUp, api.CauseReconnect, api.CauseDrain, api.CauseRebalance:
		unavailable := last.Disconnected || last.Phase == api.PhaseLost || last.Phase == api.PhaseFailed
		return last.Version < version && last.Node != e.Node && !unavailable
	}
	return false
}

// EvaluationView returns the representation of the evaluation used by the HTTP API and the CLI. Pass wording.Reason as
// render.
func EvaluationView(e *api.Evaluation, text IDText, render func(api.Reason) string) *api.EvaluationView {
	return &api.EvaluationView{
		ID:           text.Format(e.ID),
		Job:          e.Job,
		Type:         e.Type,
		Priority:     e.Priority,
		Cause:        e.Cause,
		Node:         e.Node,
		By:           e.By,
		Status:       e.Status,
		Message:      render(e.Message),
		JobVersion:   e.JobVersion,
		Placed:       e.Placed,
		Stopped:      e.Stopped,
		Explanations: e.Explanations,
		WakeAt:       e.WakeAt,
		At:           e.At,
		ModifiedAt:   e.ModifiedAt,
		CreateIndex:  e.CreateIndex,
		ModifyIndex:  e.ModifyIndex,
	}
}

// Reserved is everything that a namespace's non-terminal instances hold on the nodes.
type Reserved struct {
	Resources api.Resources
	Devices   map[string]int64 // thousandths of a device, by type
}

// IsMovedBy reports whether replacing this instance with one of the given version and size amounts to migrating it off
// its current node n. Such a replacement may exceed the quota until the original has stopped. Otherwise, a namespace at
// its quota could block drains, rebalances and failover.
func (r *AllocationRow) IsMovedBy(version uint64, ask api.Resources, n *api.Node) bool {
	if !r.Live() || !ask.Fits(r.Held) {
		return false
	}
	return version == r.Version || n.Drain.Active() || n.Status != api.NodeReady
}
