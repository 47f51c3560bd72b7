package status

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cube/agent/server/jobs"
	"cube/agent/server/nodes"
	"cube/agent/server/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/model"
	"cube/scheduler"
	"cube/scheduler/whatif"
)

// maxSimulations caps the number of simulations used to check whether the cluster can survive the loss of any single
// node. Each takes 3 to 8 ms in a large, full cluster. None are needed if there is enough spare capacity.
const maxSimulations = 250

// addFindings adds the node-loss check and the problems of jobs, drains, routes, namespaces and volumes.
func (s *Service) addFindings(ctx context.Context, out *api.ClusterStatus, snapshot *fsm.Snapshot,
	o scheduler.Options) error {
	p, mayLag := api.PermissionsFrom(ctx), isLarge(snapshot)
	loss, err := s.checkNodeLoss(ctx, snapshot, mayLag, o)
	if err != nil {
		return err
	}
	out.NodeLossCheck = filterNodeLoss(p, loss)
	out.NodeLossCheck.Summary = wording.NodeLossCheck(out.NodeLossCheck)
	problems, err := s.cache.problems.get(ctx, snapshot.Index(), mayLag, func() []jobs.OwnedProblem {
		found, fine := jobs.Problems(snapshot, o, s.replica.Time(), s.cache.fineJobs)
		s.cache.fineJobs = fine
		for _, c := range scheduler.Crowded(snapshot, o) {
			p := wording.CrowdedProblem(c.Job, c.Task, c.Instances, c.Node, c.Other)
			found = append(found, jobs.OwnedProblem{Problem: p, Owner: c.Job})
		}
		return slices.Concat(found, drainProblems(snapshot), s.routeProblems(snapshot),
			namespaceProblems(snapshot, s.replica.Time()))
	})
	for _, problem := range problems {
		if p.Sees(problem.Owner) {
			out.Problems = append(out.Problems, problem.Problem)
		}
	}
	// These are not cached, because a backup becomes overdue without a change to the state.
	backups := view.BackupProblems(p, snapshot, snapshot.AllVolumeBindings(), s.replica.Time())
	copies := view.CopyProblems(p, snapshot, func(*api.NodeVolume) bool { return true })
	outages := view.OutageProblems(p, snapshot, snapshot.AllVolumeBindings())
	out.Problems = slices.Concat(out.Problems, copies, outages, view.WriteLockProblems(p, snapshot), backups)
	return err
}

// checkNodeLoss runs the node-loss check or returns a cached result. The result is shared and must not be modified.
func (s *Service) checkNodeLoss(ctx context.Context, snapshot *fsm.Snapshot, mayLag bool,
	o scheduler.Options) (*api.NodeLossCheck, error) {
	return s.cache.nodeLoss.getWithoutDelay(ctx, snapshot.Index(), mayLag,
		func(ctx context.Context) *api.NodeLossCheck {
			return whatif.CheckNodeLoss(ctx, snapshot, maxSimulations, o)
		})
}

func drainProblems(s *fsm.Snapshot) (found []jobs.OwnedProblem) {
	for n := range s.Nodes() {
		if !n.Drain.Active() || n.Status == api.NodeDown {
			continue
		}
		left := nodes.DrainStatus(s, n).Left
		if at := slices.IndexFunc(left, func(i api.DrainingInstance) bool { return i.Stuck }); at >= 0 {
			found = append(found, jobs.OwnedProblem{Problem: wording.StuckDrainProblem(n, &left[at]),
				Owner: left[at].Name})
		}
	}
	return found
}

func namespaceProblems(s *fsm.Snapshot, now time.Time) (found []jobs.OwnedProblem) {
	for _, u := range s.RefusedUploads(now) {
		owner := api.QualifiedName(u.Namespace, "")
		found = append(found, jobs.OwnedProblem{Problem: wording.RefusedUploadProblem(u), Owner: owner})
	}
	for _, n := range s.AlmostFullNamespaces() {
		owner := api.QualifiedName(n.Name, "")
		found = append(found, jobs.OwnedProblem{Problem: wording.StoredDataProblem(n), Owner: owner})
	}
	return found
}

// routeProblems returns the problems with routes. It omits routes that only lack healthy instances, because that
// problem is already reported for the job.
func (s *Service) routeProblems(snapshot *fsm.Snapshot) (found []jobs.OwnedProblem) {
	edges := s.ingress.EdgeViews(snapshot)
	served := slices.ContainsFunc(edges, func(e api.EdgeView) bool {
		return e.Status == api.EdgeReady || e.Status == api.EdgeUpdating || e.Status == api.EdgeUnknown
	})
	for j := range snapshot.RoutedJobs() {
		add := func(p api.Problem) { found = append(found, jobs.OwnedProblem{Problem: p, Owner: j.Name}) }
		for _, m := range snapshot.Maintenance(j.Name) {
			add(wording.MaintenanceProblem(j.Name, m))
		}
		if !served && len(snapshot.RouteFailures(j.Name)) > 0 {
			continue // The job's problem says so.
		}
		for _, t := range j.Tasks {
			for _, r := range t.Routes {
				if !served {
					add(wording.NoEdgeProblem(r.Pattern(), j.Name, edges))
				} else if r.TLS != api.RouteTLSOff {
					certificate := s.ingress.CertificateStatus(snapshot, fsm.TLSHostOf(j.Name, &r), edges)
					if p, ok := wording.CertificateProblem(r.Pattern(), certificate, s.replica.Time()); ok {
						add(p)
					}
				}
			}
			for _, e := range t.Exposes {
				if !served {
					add(wording.NoEdgeProblem(e.Name(t), j.Name, edges))
				}
			}
		}
	}
	return found
}

// keepWorstProblems sorts c.Problems by severity and truncates the list to api.MaxProblems.
func keepWorstProblems(c *api.ClusterStatus) {
	severities := []api.Severity{api.SeverityError, api.SeverityWarning}
	kinds := []api.ProblemKind{api.ProblemServer, api.ProblemJob, api.ProblemNode, api.ProblemRoute,
		api.ProblemVolume, api.ProblemNamespace}
	slices.SortStableFunc(c.Problems, func(a, b api.Problem) int {
		return cmp.Or(slices.Index(severities, a.Severity)-slices.Index(severities, b.Severity),
			slices.Index(kinds, a.Kind)-slices.Index(kinds, b.Kind))
	})
	c.MoreProblems = max(0, len(c.Problems)-api.MaxProblems)
	c.Problems = append([]api.Problem{}, c.Problems[:len(c.Problems)-c.MoreProblems]...)
}

func filterNodeLoss(p *api.Permissions, shared *api.NodeLossCheck) *api.NodeLossCheck {
	check := new(*shared)
	check.Critical = slices.Clone(check.Critical)
	for i := range check.Critical {
		if loss := &check.Critical[i]; !p.Sees(loss.Instance) {
			loss.Instance = model.HiddenName
			loss.Lacks = api.Filter{}
		}
	}
	return check
}
