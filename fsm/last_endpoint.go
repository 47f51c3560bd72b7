package fsm

import "cube/api"

// SkipsDrain reports whether a stopping instance should not wait for its connections, because no other instance can
// take the new ones meanwhile. Pooled connections never close, so the wait would only prolong the outage.
//
// A task keeps its drain if it sets one, or if it has routes, whose connections close when their requests end.
func (s *Snapshot) SkipsDrain(row *api.AllocationRow) bool {
	if row.Desired != api.DesiredStop || row.Phase != api.PhaseRunning {
		return false
	}
	j := s.Job(row.Job)
	if j == nil || j.Stopped || j.Type != api.JobService {
		return false
	}
	t := j.Task(row.Task)
	if t == nil || t.Drain != nil || len(t.Routes) > 0 || int(row.Slot) >= t.Count || t.Count > 1 && !t.HasStandbys() {
		return false
	}
	a, _ := s.allocations.get(row.ID)
	last := true
	s.allocations.bySlot.Ascend(slotKey{job: a.job, task: a.task}, func(k slotKey) bool {
		if k.job != a.job || k.task != a.task {
			return false
		}
		o, _ := s.allocations.get(k.id)
		last = !o.wanted() || o.health != api.HealthHealthy || o.routing == api.RoutingStandby
		return last
	})
	return last
}
