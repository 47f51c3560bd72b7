package fsm

import (
	"cube/api"
	"cube/internal/model"
)

// counters caches per-job totals so that readers do not have to scan allocations. The totals are stored separately from
// the job because they change with every allocation update.
type counters struct {
	job       uint32
	counts    [countUnknown + 1]int32 // slot counts by instance phase (see counted)
	healthy   int32                   // healthy is the number of counted instances that are healthy.
	unhealthy int32                   // see api.JobSummary
	answering int32                   // see api.JobSummary
	failing   int32                   // see api.JobSummary
	occupied  int32                   // slots that have an instance and are still needed by their task
	live      int32                   // non-terminal allocations
	wanted    int32                   // live allocations that are not stopping
	// current counts the live allocations that run the current version and are not stopping.
	current        int32
	currentHealthy int32  // number of healthy allocations among those counted in current
	kept           int32  // number of evaluations in the table
	open           api.ID // the open evaluation, or 0
	progress       uint64 // log index at which the job last made progress (see jobProgressed)
	ended          uint64 // log index at which an allocation last terminated
	// degraded is the log index of the latest change that could cause a deployment to fail. See CurrentHealth.
	degraded    uint64
	allocations uint64 // index of the latest change to an allocation
	evaluations uint64 // index of the latest change to an evaluation
	cpu, memory int64  // reserved by non-terminal allocations
	disk        int64  // likewise
}

// countUnknown is the index in counters.counts of the instances whose phase is unknown.
const countUnknown = api.PhaseLost + 1

func (t counters) key() uint32 { return t.job }

func (t *tables) counters(job uint32) counters {
	row, _ := t.jobs.counters.Get(job)
	row.job = job
	return row
}

// counted reports whether a slot's representative allocation counts as an instance, and whether the task still needs
// the slot. Stopped instances do not count, nor do terminal instances in slots beyond the task's count.
func counted(j *job, a allocation) (counts, occupies bool) {
	occupies = a.slot < j.count(a.task)
	if a.live() {
		return true, occupies
	}
	if occupies && j.runsOnce(&a) { // Nothing replaces it, so the run can't complete without it.
		return a.desired == api.DesiredRun, true
	}
	if a.desired != api.DesiredRun || !occupies {
		return false, false
	}
	if a.phase == api.PhaseLost && j.everyNode() {
		return false, false // a system job does not replace a lost instance while the node is down
	}
	if a.phase == api.PhaseComplete && j.current().Type == api.JobService {
		return false, false // The slot is not done, so it waits for another instance.
	}
	if j.current().Type == api.JobBatch && uint64(a.version) != j.current().Version {
		return false, false // This slot also waits for another instance. In an array, that can take long.
	}
	return true, true
}

// countSlot increments (by = 1) or decrements (by = -1) the counters for a slot's representative allocation. It is a
// no-op if the allocation is the zero value, or if the slot is done.
func (t *tables) countSlot(sum *counters, j *job, a allocation, by int32) {
	if a.id != 0 && !t.slotDone(j, a.task, a.slot) {
		sum.countInstance(j, a, by)
	}
}

// slotDone reports whether a slot of the job's current version has completed. Such a slot is counted from that
// record, because its allocations are deleted with their node.
func (t *tables) slotDone(j *job, task, slot uint32) bool {
	current := j.current()
	if current == nil || current.Type.EveryNode() {
		return false
	}
	return slot < j.count(task) && t.completed(j, current.Version, task, slot)
}

func (t *counters) countDone() {
	t.counts[api.PhaseComplete]++
	t.occupied++
}

func (t *counters) countInstance(j *job, a allocation, by int32) {
	counts, occupies := counted(j, a)
	if a.unknown() {
		t.counts[countUnknown] += by
	} else if counts {
		t.counts[a.phase] += by
	}
	if occupies {
		t.occupied += by
	}
	if !counts {
		return
	}
	switch {
	case a.health == api.HealthHealthy:
		t.healthy += by
		if a.unknown() {
			t.answering += by
		}
	case a.health == api.HealthUnhealthy && a.wanted():
		t.unhealthy += by
	}
}

// countLive increments (by = 1) or decrements (by = -1) the live counters for the given allocation.
func (t *counters) countLive(j *job, a allocation, by int32) {
	if !a.live() {
		return
	}
	t.live += by
	t.cpu += int64(by) * a.held.CPU
	t.memory += int64(by) * a.held.Memory
	t.disk += int64(by) * a.held.Disk
	if a.desired != api.DesiredRun {
		return
	}
	t.wanted += by
	if a.health == api.HealthUnknown && a.failure != model.FailureNone {
		t.failing += by // even while the instance that it replaces still serves
	}
	if current := j.current(); current != nil && uint64(a.version) == current.Version {
		t.current += by
		if a.proven() {
			t.currentHealthy += by
		}
	}
}

// countsHealthy reports whether an allocation is healthy and should keep running.
func (a allocation) countsHealthy() bool {
	return a.wanted() && a.health == api.HealthHealthy
}

// recount recomputes the job's counters after its current version changes.
func (s *state) recount(j *job) {
	row := s.counters(j.handle)
	fresh := s.countOf(j)
	row.counts = fresh.counts
	row.healthy = fresh.healthy
	row.unhealthy = fresh.unhealthy
	row.answering = fresh.answering
	row.occupied = fresh.occupied
	row.current, row.currentHealthy = fresh.current, fresh.currentHealthy
	s.jobs.counters.Set(row)
}

// countOf computes the counters from a job's allocations and completed slots.
func (t *tables) countOf(j *job) counters {
	var sum counters
	var newest allocation
	flush := func() {
		if newest.id != 0 {
			t.countSlot(&sum, j, t.allocations.representative(newest), 1)
		}
	}
	t.eachOfJob(j.handle, func(a allocation) bool {
		if a.task != newest.task || a.slot != newest.slot {
			flush()
		}
		newest = a
		sum.countLive(j, a, 1)
		return true
	})
	flush()
	if current := j.current(); current != nil && !current.Type.EveryNode() {
		for i, task := range j.versions[0].handles {
			if !current.MayComplete(current.Tasks[i]) {
				continue
			}
			for slot := range j.count(task) {
				if t.slotDone(j, task, slot) {
					sum.countDone()
				}
			}
		}
	}
	return sum
}

// CurrentHealth returns the number of placed and healthy instances for the job's current version. It also returns the
// last log index at which an instance exited, became unhealthy, was stopped, lost its engine or failed to pull its
// image. The call is cheap because it only reads counters. Completed instances count as placed and healthy.
func (s *Snapshot) CurrentHealth(job string) (placed, healthy int, degraded uint64) {
	if j := s.jobs.get(job); j != nil {
		t := s.counters(j.handle)
		done := t.counts[api.PhaseComplete]
		return int(t.current + done), int(t.currentHealthy + done), t.degraded
	}
	return 0, 0, 0
}
