package api

// Plan is the scheduler's result for a batch of evaluations. It records the indexes that it was computed from. When the
// plan is committed, each placement is verified against the current state, and stale placements are rejected
// individually.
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

// JobPlan is the result for one evaluation.
type JobPlan struct {
	Evaluation     ID
	Job            string
	JobModifyIndex uint64           // placements are rejected if this has changed; 0 if the job was deleted
	Status         EvaluationStatus // status of the evaluation if nothing is rejected
	Message        string
	Explanations   []Explanation
	Placements     []Placement
	Stops          []Stop
	// WakeAt is when to evaluate the job again if the evaluation stays open, in Unix nanoseconds. If it is 0, the job
	// is only evaluated again after a change.
	WakeAt       int64
	InPlace      []ID // allocations to update in place to the job's current version
	Preemptions  []Preemption
	Reservations []Reservation // capacity to reserve for the job until its next evaluation
}

// Reservation holds capacity on a node for a blocked job until enough has been freed to place an instance.
// Lower-priority jobs cannot use it.
type Reservation struct {
	Node      string // node ID
	Resources Resources
}

// Preemption stops an instance of a job with lower priority to make room for this job. It is ignored if the other job
// no longer has a lower priority when the plan is committed.
type Preemption struct {
	Allocation ID
	Job        string // the job of the preempted allocation
	Reason     Reason
}

// Placement places an instance on a node.
type Placement struct {
	Task    string
	Slot    uint32
	Version uint64
	Node    string
	// Replaces is the allocation that this one replaces, or 0. If that allocation is live, the same JobPlan contains
	// its Stop, and the two are committed atomically.
	Replaces ID
	Beside   bool              // the old instance keeps running until a later plan stops it
	Tracker  RescheduleTracker // previous attempts in this slot
	Held     Resources
	Ports    []PortBinding
	Devices  []DeviceClaim // reserved devices, in the order of the task's requests
}

// Stop stops an allocation. Its resources are freed when its client reports that it has ended.
type Stop struct {
	Allocation ID
	Reason     Reason
}

// Rejection is the reason why a placement was rejected when its plan was committed.
type Rejection struct {
	Job    string
	Task   string
	Slot   uint32
	Node   string
	Reason string
}
