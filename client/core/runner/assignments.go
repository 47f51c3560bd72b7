package runner

import (
	"slices"
	"time"

	"cube/client/core/instance"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// ApplyAssignments applies the assignments and job specs returned by a poll.
func (r *Loop) ApplyAssignments(assignments []model.Assignment, specs []rpc.JobSpec) {
	// The specs are stored first, so a new allocation never waits for one. Only an older allocation can be waiting for
	// a job version, or stop using one.
	concernsOlder := slices.ContainsFunc(assignments, func(w model.Assignment) bool { return r.allocs[w.ID] != nil })
	arrived := make(map[string]bool, len(specs))
	for i := range specs {
		r.addSpec(&specs[i])
		arrived[specs[i].Job] = true
	}
	for _, c := range instance.Diff(assignments, r.allocs) {
		r.apply(c)
	}
	if len(specs) == 0 || !concernsOlder {
		return
	}
	for _, a := range r.allocs {
		if !arrived[a.Job()] {
			continue
		}
		switch a.Stage() {
		case instance.StageExited, instance.StagePending, instance.StageCleanup:
			r.Step(a, instance.JobArrived{})
		case instance.StageRunning:
			if len(a.Hooks()) > 0 {
				r.Step(a, instance.JobArrived{})
			}
			r.MarkDirty(a) // start the new version's checks
		}
	}
	r.forgetSpecs()
}

func (r *Loop) apply(c instance.Change) {
	w := c.Assignment
	a := r.allocs[w.ID]
	if a == nil {
		a = instance.NewAllocation(w)
		r.allocs[w.ID] = a
	}
	r.fillFromSpec(a)
	seq := a.Status().Seq
	now := time.Now()
	instance.Step(a, c, r.Policy(a), now)
	if c.Resend() {
		r.cfg.Outbox.Put(a.Report(), now)
	}
	r.fillFromSpec(a) // the job version may have changed
	if a.Stage() == instance.StageUnknown && r.driverListed(a) {
		r.reattach(a, a.Driver(), nil)
	}
	r.changed(a, seq)
}

// fillFromSpec sets the allocation's driver from the job spec. It also shares the spec's strings to save memory on
// nodes with many instances.
func (r *Loop) fillFromSpec(a *instance.Allocation) {
	sp := r.spec(a)
	if t := sp.task(a.Task()); t != nil {
		note(a, instance.TaskFound{Job: sp.job.Name, Task: t.Name, Driver: t.Driver})
	}
}
