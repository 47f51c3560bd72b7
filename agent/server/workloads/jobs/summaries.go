package jobs

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
)

// ProblemRefresh is the maximum time that a query for a job's problem can block. Some problems are time-based, so they
// can appear or clear without a state change.
const ProblemRefresh = 30 * time.Second

// listedJob holds the fields needed to filter and sort a job.
type listedJob struct {
	job     *api.Job
	status  string
	problem *api.Problem
	// attention is set if the job has a problem, or an update that did not go live.
	attention bool
}

// JobSummaries implements api.JobBrowser.
func (s *Service) JobSummaries(ctx context.Context, f api.JobFilter, q api.Query) (*api.JobPage, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	if q.Wait == 0 || q.Wait > ProblemRefresh {
		q.Wait = ProblemRefresh
	}
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.JobPage]{
		Keys: replica.StaticKeys(view.AnyJobKeys()...),
		Get: func(snapshot *fsm.Snapshot) (*api.JobPage, error) {
			page := &api.JobPage{Jobs: []api.JobRow{}, Statuses: map[string]int{}}
			search := strings.ToLower(f.Search) // Job names are lowercase.
			problems, err := s.problemsByJob(ctx, snapshot)
			if err != nil {
				return nil, err
			}
			var matches []listedJob
			namespaces := map[string]bool{}
			for j := range snapshot.Jobs() {
				if !p.Sees(j.Name) || listedUnder(snapshot, j) != f.Parent {
					continue
				}
				namespaces[j.Namespace()] = true
				otherNamespace := f.Namespace != "" && f.Namespace != j.Namespace()
				if otherNamespace || !strings.Contains(j.Name, search) {
					continue
				}
				l := listJob(p, snapshot, j, problems[j.Name])
				page.Statuses[l.status]++
				if l.attention {
					page.Problems++
				}
				wantedProblem := f.Status == api.FilterProblems && l.attention
				if f.Status == "" || f.Status == l.status || wantedProblem {
					matches = append(matches, l)
				}
			}
			sortJobs(matches, f.Sort)
			page.Total = len(matches)
			page.Namespaces = slices.Sorted(maps.Keys(namespaces))
			edges := s.ingress.EdgeViews(snapshot)
			for _, l := range view.PageOf(matches, q) {
				row := jobRow(p, snapshot, l.job)
				row.Problem = l.problem
				if !l.job.Stopped && len(l.job.RouteClaims()) > 0 {
					row.Addresses = mainAddress(s.ingress.RouteViews(snapshot, l.job, edges))
				}
				page.Jobs = append(page.Jobs, row)
			}
			return page, nil
		},
	})
}

// mainAddress returns the first of the routes that has a URL, if there is one.
func mainAddress(routes []*api.RouteView) []api.JobAddress {
	for _, v := range routes {
		if v.URL != "" {
			return []api.JobAddress{{Name: v.Name, URL: v.URL, Problem: v.Problem}}
		}
	}
	return nil
}

// listedUnder returns the job's parent. If the parent was purged, the job moves to the main list so that it can still
// be found.
func listedUnder(snapshot *fsm.Snapshot, j *api.Job) string {
	if j.Parent == "" || snapshot.Job(j.Parent) == nil {
		return ""
	}
	return j.Parent
}

func listJob(p *api.Permissions, snapshot *fsm.Snapshot, j *api.Job, problems []api.Problem) listedJob {
	l := listedJob{job: j, status: snapshot.Summary(j.Name).Status}
	if len(problems) > 0 {
		first := problems[0]
		first.Hint = ""
		first.Consequences = first.Consequences[:min(len(first.Consequences), api.MaxProblems)]
		l.problem = &first
	}
	l.attention = l.problem != nil || failedUpdate(p, snapshot, j, l.status) != nil
	return l
}

// sortJobs puts jobs in the requested order. The input must be sorted by name.
func sortJobs(jobs []listedJob, order string) {
	statuses := api.JobStatuses()
	switch order {
	case api.SortName:
	case api.SortSubmitted:
		slices.SortStableFunc(jobs, func(a, b listedJob) int { return b.job.SubmittedAt.Compare(a.job.SubmittedAt) })
	default:
		slices.SortStableFunc(jobs, func(a, b listedJob) int {
			byUrgency := b.urgency() - a.urgency()
			byStatus := slices.Index(statuses, a.status) - slices.Index(statuses, b.status)
			return cmp.Or(byUrgency, byStatus)
		})
	}
}

func (l listedJob) urgency() int {
	switch {
	case !l.attention:
		return 0
	case l.problem == nil || l.problem.Severity == api.SeverityWarning:
		return 1
	}
	return 2
}

// lastRun returns the job that j launched most recently, or nil if there is none.
func lastRun(snapshot *fsm.Snapshot, j *api.Job) (last *api.JobSummary) {
	if j.Launches() {
		snapshot.Launches().Each(j.Name, func(child string) bool {
			summary := snapshot.Summary(child)
			last = &summary
			return false
		})
	}
	return last
}

func jobRow(p *api.Permissions, snapshot *fsm.Snapshot, j *api.Job) api.JobRow {
	row := api.JobRow{JobSummary: snapshot.Summary(j.Name), LastRun: lastRun(snapshot, j)}
	row.FailedUpdate = failedUpdate(p, snapshot, j, row.Status)
	if j.IsRun() {
		row.Run = new(view.Run(snapshot, j))
	}
	if j.Periodic != nil && !j.Stopped {
		row.NextRun, _ = j.Periodic.Next(time.Now()) // NextRun stays unset if the time zone is unknown.
	}
	return row
}
