package api

// Plan is the scheduler's output for a batch of evaluations. It records the state indexes it is based on. When the plan
// is committed, each placement is verified against the current state, and stale placements are rejected individually.
type Plan struct {
	BaseIndex uint64 // index of the snapshot that the plan is based on
	Jobs      []JobPlan
}

// Empty reports whether the plan changes nothing except evaluations.
func (p *Plan) Empty() bool {
	for i := range p.Jobs {
		if len(p.Jobs[i].Placements) > 0 || len(p.Jobs[i].Stops) > 0 || len(p.Jobs[i].InPlace) > 0 ||
			len(p.Jobs[i].Preemptions) > 0 {
			return false
		}
	}
	return true
}

// JobPlan is the part of a plan that corresponds to a single evaluation.
type JobPlan struct {
	Evaluation ID
	Job        string
	// JobModifyIndex is the job's modify index when the plan was created, or 0 if the job had been deleted. Placements
	// are rejected if the job has changed since then.
	JobModifyIndex uint64
	Status         EvaluationStatus // status of the evaluation if nothing is rejected
	Message        Reason
	Explanations   []Explanation
	Placements     []Placement
	Stops          []Stop
	// WakeAt is the time, in Unix nanoseconds, at which to reevaluate the job if the evaluation is still open. If zero,
	// the job is reevaluated only when something changes.
	WakeAt       int64
	InPlace      []ID // allocations to update in place to the job's current version
	Preemptions  []Preemption
	Reservations []Reservation // capacity to reserve for the job until its next evaluation
}

// Reservation holds capacity on a node for a blocked job until enough has been freed to place an instance.
// Lower-priority jobs cannot use the reserved capacity.
type Reservation struct {
	Node      string // node ID
	Resources Resources
}

// Preemption stops an instance of a lower-priority job to make room for the job being scheduled. It is ignored if the
// preempted job no longer has a lower priority when the plan is committed.
type Preemption struct {
	Allocation ID
	Job        string // job that owns the preempted allocation
	Reason     Reason
}

// Placement assigns an instance to a node.
type Placement struct {
	Task    string
	Slot    uint32
	Version uint64
	Node    string
	// Replaces holds the ID of the allocation being replaced, or 0 if there is none. If that allocation is live, the
	// same JobPlan also stops it. The stop and the placement are committed atomically.
	Replaces ID
	// If the Beside field is true, the old instance keeps running until a later plan stops it.
	Beside  bool
	Tracker RescheduleTracker // previous attempts in this slot
	Held    Resources
	Ports   []PortBinding
	Devices []DeviceClaim // reserved devices, in the order of the task's requests
}

// Stop is an instruction to stop an allocation. The allocation's resources are freed once the client reports that it
// has terminated.
type Stop struct {
	Allocation ID
	Reason     Reason
}

// Rejection records why a placement was rejected at commit time.
type Rejection struct {
	Job    string
	Task   string
	Slot   uint32
	Node   string
	Reason Reason
}
