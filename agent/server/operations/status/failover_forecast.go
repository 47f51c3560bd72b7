package status

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// FailoverSource is recovery.Service.Forecast.
type FailoverSource func(s *fsm.Snapshot, node string, j *api.Job, now time.Time) *api.FailoverForecast

// failoverOf adds what else a job needs to the forecast for its data. outages are those of the node.
func failoverOf(source FailoverSource, s *fsm.Snapshot, node, job string, outages []outage,
	now time.Time) *api.FailoverForecast {
	f := source(s, node, s.Job(job), now)
	for _, o := range outages {
		isOpen := f != nil && f.Lacks == "" && o.Job == job && !slices.Contains(f.Switching, o.Task)
		if isOpen && o.Outcome == api.LossStuck {
			f.Lacks = wording.NoRoomForFailover(o.Outage)
		}
	}
	return f
}

// failoverProblems returns a problem for each job with failover that would need a person if a machine died.
func (s *Service) failoverProblems(ctx context.Context, snapshot *fsm.Snapshot, bindings []api.VolumeBinding,
	now time.Time) (found []api.Problem) {
	homes := map[string][]string{} // by job
	var jobs []string
	add := func(node, job string) {
		j, n := snapshot.Job(job), snapshot.Node(node)
		if !j.FailsOver() || j.Stopped || n == nil || n.Status == api.NodeDown || slices.Contains(homes[job], node) {
			return
		}
		if homes[job] == nil {
			jobs = append(jobs, job)
		}
		homes[job] = append(homes[job], node)
	}
	for _, b := range bindings {
		add(b.NodeID, b.Job)
	}
	for _, b := range snapshot.AllHostBindings() {
		add(b.NodeID, b.Job)
	}
	for _, l := range snapshot.WriteLocks() {
		add(l.NodeID, l.Job)
	}
	if len(jobs) == 0 {
		return nil
	}
	loss, _ := s.checkNodeLoss(ctx, snapshot, isLarge(snapshot), s.scheduling.Options(nil)) // Only ctx can fail it.
	for _, job := range jobs {
		for _, node := range homes[job] {
			f := failoverOf(s.cfg.Failover, snapshot, node, job, loss.outages[node], now)
			if f != nil && f.Lacks != "" {
				found = append(found, wording.FailoverUnreadyProblem(job, snapshot.NodeName(node), f.Lacks))
				break
			}
		}
	}
	return found
}
