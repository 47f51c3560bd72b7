package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
)

// consentRequest asks the user to accept new host access.
type consentRequest struct {
	job      string
	name     string // what the user has to accept: the job, or its namespace if locksOut is set
	text     string
	locksOut bool
}

// CheckHostConsent refuses to give the jobs new host access without consent; see api.Submission.AcceptHostAccess. The
// jobs must have passed HostCheck.NewVersion, because the refusal names people.
func (s *Service) CheckHostConsent(ctx context.Context, jobs []*api.Job, accepted []string) error {
	if s.dev {
		return nil
	}
	requests := s.consentRequests(jobs)
	code := api.CodeConflict
	var refused []string
	for _, r := range requests {
		if r.locksOut && !isAdministrator(ctx) { // Only an administrator may lock others out.
			code = api.CodeForbidden
		} else if slices.Contains(accepted, r.name) {
			continue
		}
		refused = append(refused, r.text)
	}
	if len(refused) == 0 {
		return nil
	}
	return api.Errorf(code, "%s", strings.Join(refused, "; ")).WithHint("%s", hostConsentHint(ctx, requests))
}

// HostConsentWarnings says in a plan what CheckHostConsent would refuse.
func (s *Service) HostConsentWarnings(ctx context.Context, jobs []*api.Job) (found []api.Problem) {
	if s.dev {
		return nil
	}
	requests := s.consentRequests(jobs)
	for _, r := range requests {
		found = append(found, wording.JobWarning(r.job, r.text, hostConsentHint(ctx, requests)+"."))
	}
	return found
}

func isAdministrator(ctx context.Context) bool {
	return api.PermissionsFrom(ctx).Allows(api.CapAccess, api.AllNamespaces)
}

// hostConsentHint covers all requests, so that the second attempt succeeds.
func hostConsentHint(ctx context.Context, requests []consentRequest) string {
	var names []string
	for _, r := range requests {
		names = append(names, r.name)
	}
	run := "run with -accept-host-access " + strings.Join(names, ",")
	if !slices.ContainsFunc(requests, func(r consentRequest) bool { return r.locksOut }) {
		return "If you trust it with the whole machine, " + run
	}
	if !isAdministrator(ctx) {
		run = "ask an administrator to " + run
	}
	return "Give the job a namespace of its own with -namespace, or " + run
}

func (s *Service) consentRequests(jobs []*api.Job) (requests []consentRequest) {
	snapshot := s.replica.Snapshot()
	seen := map[string]bool{}
	for _, j := range jobs {
		if !j.ReachesHost() {
			continue
		}
		// People write their own task files, but they download Compose projects.
		if added := addedHostAccess(snapshot.Job(j.Name), j); j.IsCompose() && len(added) > 0 {
			requests = append(requests, consentRequest{job: j.Name, name: j.Name,
				text: fmt.Sprintf("project %q wants new host access: %s", j.Name, strings.Join(added, ", "))})
		}
		if namespace := j.Namespace(); !seen[namespace] && !snapshot.HasHostAccess(namespace) {
			seen[namespace] = true
			requests = append(requests, s.lockOutRequest(snapshot, j, jobs)...)
		}
	}
	return requests
}

// addedHostAccess names all settings that a task has in next, but not in current, which may be nil.
func addedHostAccess(current, next *api.Job) (added []string) {
	current = cmp.Or(current, &api.Job{})
	for _, t := range next.Tasks {
		had := cmp.Or(current.Task(t.Name), &api.Task{}).HostAccess()
		for _, setting := range t.HostAccess() {
			writable := strings.TrimSuffix(setting, ":ro")
			if !slices.Contains(had, setting) && !slices.Contains(had, writable) {
				added = append(added, setting+" for "+t.Name)
			}
		}
	}
	return added
}

// lockOutRequest returns the request for a namespace's first job with host access, unless nobody without
// api.CapHost has a role or a job there.
func (s *Service) lockOutRequest(snapshot *fsm.Snapshot, first *api.Job, submitted []*api.Job) []consentRequest {
	namespace := first.Namespace()
	lockedOut := s.granteesWithoutHost(snapshot, namespace)
	var noHostJobs []string
	for _, j := range jobsAfter(snapshot, namespace, submitted) {
		if locksOutTaskToken(j) {
			lockedOut = append(lockedOut, api.TaskTokenPrefix+j.Name)
		}
		if j.NoHost {
			noHostJobs = append(noHostJobs, j.Name)
		}
	}
	if len(lockedOut)+len(noHostJobs) == 0 {
		return nil
	}
	text := fmt.Sprintf("job %q gives namespace %s host access, so %s could no longer change or enter anything there",
		first.Name, namespace, brief.List(lockedOut, 20))
	if len(lockedOut) == 0 {
		text = fmt.Sprintf("job %q gives namespace %s host access, beside jobs whose submitters lacked the %s capability: %s", first.Name, namespace, api.CapHost, brief.List(noHostJobs, 20))
	} else if len(noHostJobs) > 0 {
		text += fmt.Sprintf(" (their jobs would keep running beside it: %s)", brief.List(noHostJobs, 20))
	}
	return []consentRequest{{job: first.Name, name: namespace, text: text, locksOut: true}}
}

// granteesWithoutHost returns those who would be locked out of the namespace, including people who are only invited.
func (s *Service) granteesWithoutHost(snapshot *fsm.Snapshot, namespace string) (names []string) {
	grants := slices.DeleteFunc(snapshot.Grants(s.replica.Time()), snapshot.Settings().Suspends)
	for _, t := range snapshot.Tokens(s.replica.Time()) {
		if t.Offer != nil {
			grants = append(grants, *t.Offer)
		}
	}
	bySubject := map[string][]api.Grant{}
	for _, g := range grants {
		bySubject[g.Subject] = append(bySubject[g.Subject], g)
	}
	for _, held := range bySubject {
		if p := (api.Permissions{Grants: held}); p.LosesToHostAccess(namespace) {
			names = append(names, held[0].Who)
		}
	}
	slices.Sort(names)
	return names
}

// jobsAfter returns the jobs that the namespace would run after a submission, without those that they launch.
func jobsAfter(snapshot *fsm.Snapshot, namespace string, submitted []*api.Job) []*api.Job {
	jobs := slices.DeleteFunc(slices.Clone(submitted), func(j *api.Job) bool { return j.Namespace() != namespace })
	for j := range snapshot.Jobs() {
		if j.Namespace() != namespace {
			continue
		}
		if j.Stopped || j.Parent != "" {
			continue
		}
		if !slices.ContainsFunc(submitted, func(next *api.Job) bool { return next.Name == j.Name }) {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// locksOutTaskToken reports whether host access in the job's namespace would lock out the token of one of its tasks.
func locksOutTaskToken(j *api.Job) bool {
	var p api.Permissions
	for _, t := range j.Tasks {
		if t.API != nil {
			p.Grants = append(p.Grants, t.API.Grant(j))
		}
	}
	return p.LosesToHostAccess(j.Namespace())
}
