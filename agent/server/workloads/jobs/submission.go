package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/view"
	"cube/agent/server/images"
	"cube/agent/server/workloads/promotion"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/share"
	"cube/jobspec"
)

// unnamedFile stands in for a missing file name, since error messages start with the name.
const unnamedFile = "<source>"

const (
	// maxSubmittedInstances limits the counts in one request. The scheduler's work grows with them.
	maxSubmittedInstances = 1_000_000
	// memoryPerJobByte covers a job's structs, and its copies for the Raft log and the response.
	memoryPerJobByte = 8
)

// parseSubmission parses and validates sub and returns its jobs in canonical form. It charges the request for them,
// because a small file can describe large jobs, and the request holds those while it waits for nodes and registries.
func (s *Service) parseSubmission(ctx context.Context, sub api.Submission) ([]*api.Job, error) {
	jobs, err := s.parseJobs(ctx, sub)
	if err != nil {
		return nil, err
	}
	if n := mostInstances(jobs); n > maxSubmittedInstances {
		return nil, api.Errorf(api.CodeTooLarge,
			"the jobs can have %d instances, but the limit for one request is %d: lower count or max, or submit fewer at once",
			n, maxSubmittedInstances)
	}
	s.defaultOnMissed(jobs)
	return jobs, share.Charge(ctx, memoryPerJobByte*api.StoredSize(jobs))
}

// defaultOnMissed keeps the old default while a server may lead that would make up for a restored cluster's runs.
func (s *Service) defaultOnMissed(jobs []*api.Job) {
	onMissed := api.MissedRun
	if s.replica.FSMVersion() < 2 {
		onMissed = api.MissedSkip
	}
	for _, j := range jobs {
		if j.Periodic != nil {
			j.Periodic.OnMissed = cmp.Or(j.Periodic.OnMissed, onMissed)
		}
	}
}

func mostInstances(jobs []*api.Job) (n int) {
	for _, j := range jobs {
		for _, t := range j.Tasks {
			most := t.Count
			if t.Scale != nil {
				_, most = t.Scale.Bounds()
			}
			n += most
		}
	}
	return n
}

func (s *Service) parseJobs(ctx context.Context, sub api.Submission) ([]*api.Job, error) {
	if (sub.Source == "") == (sub.Job == nil) {
		return nil, api.Errorf(api.CodeInvalid, "the request must include either a non-empty source or a job")
	}
	if sub.Namespace != "" {
		if err := api.CheckNamespace(sub.Namespace); err != nil {
			return nil, err
		}
	}
	if err := checkSet(sub); err != nil {
		return nil, err
	}
	sub.FileName = cmp.Or(sub.FileName, unnamedFile)
	release, err := s.beginParse(ctx, sub.TaskFiles()...)
	if err != nil {
		return nil, err
	}
	defer release()
	if sub.Job != nil {
		job := sub.Job.UserSpec() // make a copy, because the state retains references to the tasks
		job.Name = api.ResolveName(sub.Namespace, job.Name)
		job.Repository = api.RepositoryName(sub.Repository)
		job.Canonicalize()
		if err := job.Validate(); err != nil {
			return nil, err
		}
		return []*api.Job{job}, nil
	}
	file, err := jobspec.ParseSubmission(sub)
	if err != nil {
		return nil, err
	}
	for _, j := range file.Jobs {
		j.Repository = api.RepositoryName(sub.Repository)
		j.Source.Commit = sub.Commit
		if sub.Directory != "" {
			withSlashes := strings.ReplaceAll(j.Source.FileName, `\`, "/") // The name may come from Windows.
			j.File = path.Join(sub.Directory, path.Base(withSlashes))
		}
	}
	return file.Jobs, sub.Commit.Check()
}

// ValidateJobs implements api.Jobs. It asks no node and no registry, and needs nothing to be built.
func (s *Service) ValidateJobs(ctx context.Context, sub api.Submission) (*api.Validation, error) {
	jobs, err := s.parseSubmission(ctx, sub)
	if err != nil {
		return nil, err
	}
	v := &api.Validation{Warnings: wording.FileWarnings(jobs)}
	a := &admission{sub: &sub, purpose: images.ForSimulate}
	for _, j := range jobs {
		v.Jobs = append(v.Jobs, j.Redacted())
		// The result reveals which hosts are taken or allowed, so only check the jobs that the caller could submit.
		if !api.PermissionsFrom(ctx).Allows(api.CapRun, j.Namespace()) {
			continue
		}
		own, err := cloneJob(j) // admit changes its jobs, but the caller needs them in a form that can be submitted.
		if err != nil {
			return nil, err
		}
		a.jobs = append(a.jobs, own)
	}
	if len(a.jobs) == 0 {
		return v, nil
	}
	if err := s.admit(ctx, a); err != nil {
		return nil, err
	}
	v.Warnings = withoutRepeats(append(v.Warnings, a.warnings...))
	return v, nil
}

func cloneJob(j *api.Job) (*api.Job, error) {
	encoded, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}
	clone := &api.Job{}
	return clone, json.Unmarshal(encoded, clone)
}

// checkNodeAccess rejects jobs that are not allowed to run on any node. It only provides an early error: the scheduler
// and the clients enforce the nodes' allowlists.
func checkNodeAccess(snapshot *fsm.Snapshot, jobs ...*api.Job) error {
	for _, j := range jobs {
		if field, ok := errors.AsType[*api.FieldError](j.CheckNodeAccess(snapshot.Nodes())); ok {
			return view.ErrorInFile(api.CodeForbidden, j, field)
		}
	}
	return nil
}

// admitSubmission parses a.sub, and admits its jobs.
func (s *Service) admitSubmission(ctx context.Context, a *admission) (err error) {
	a.acceptPublic = a.sub.AcceptPublic
	a.acceptHostAccess = a.sub.AcceptHostAccess
	a.jobs, err = s.parseSubmission(ctx, *a.sub)
	if err != nil {
		return err
	}
	api.SetAuditObject(ctx, auditlog.DescribeJobs(a.jobs))
	return s.admit(ctx, a)
}

// authorizeHosts checks what the jobs may do on their nodes.
func (s *Service) authorizeHosts(ctx context.Context, a *admission) error {
	check := s.access.NewHostCheck(ctx)
	for _, j := range a.jobs {
		if a.sub != nil { // A revert stores the version with the rights that it had, so those must be checked.
			j.NoHost = !check.Exempt(j.Name)
		}
		if err := check.NewVersion(j); err != nil {
			return err
		}
		if err := check.EarlierWriters(j, a.jobs); err != nil {
			return err
		}
		if !check.Exempt(j.Name) {
			if err := images.CheckNodeImages(cmp.Or(s.replica.Snapshot().Job(j.Name), &api.Job{}), j); err != nil {
				return err
			}
		}
		j.NoHost = j.NoHost || !check.Exempt(j.Name) // The later steps refuse what the caller couldn't submit.
		// Also authorize the current version, because the job can later be reverted to it.
		if err := check.ReplacedVersion(j.Name); err != nil {
			return err
		}
		if err := s.authorizePriority(check.Permissions, j); err != nil {
			return err
		}
	}
	return nil
}

// pinImages gives the jobs their images from the cluster's store, and those that are promoted.
func (s *Service) pinImages(ctx context.Context, a *admission) error {
	promoted, err := promotion.Apply(ctx, s.replica.Snapshot(), *a.sub, a.jobs)
	if err != nil {
		return err
	}
	if a.purpose == images.ForSubmit {
		if err := promoted.Copy(ctx, s.images); err != nil {
			return err
		}
	}
	a.warnings = append(a.warnings, promoted.Warnings...)
	a.built = append(promoted.Built, a.sub.Built...)
	for _, j := range a.jobs {
		if err := images.Pin(s.replica.Snapshot(), j, a.built, a.purpose); err != nil {
			return err
		}
	}
	return nil
}

// authorizePriority prevents jobs in one namespace from preempting or overtaking normal-priority jobs in another. An
// existing job may keep its current priority so that CI can redeploy it. Callers who can stop any job are exempt.
func (s *Service) authorizePriority(p *api.Permissions, j *api.Job) error {
	limit := api.DefaultPriority
	if current := s.replica.Snapshot().Job(j.Name); current != nil && current.Type == j.Type {
		limit = max(limit, current.Priority)
	}
	if j.Priority <= limit || p.Allows(api.CapRun, api.AllNamespaces) {
		return nil
	}
	if err := p.RequireFor(api.CapHost, j.Name); err != nil {
		return fmt.Errorf("job %q has a priority above %d and would go before the jobs in other namespaces: %w",
			j.Name, limit, err)
	}
	return nil
}

// explainRouteError annotates a route error with the route's position in the task file. It also hides the route's owner
// from callers who aren't allowed to see that owner. Other errors are returned unchanged.
func explainRouteError(ctx context.Context, err error, jobs ...*api.Job) error {
	var refusal *api.RouteError
	if !errors.As(err, &refusal) {
		return err
	}
	if refusal.Owner != "" && !api.PermissionsFrom(ctx).Sees(refusal.Owner) {
		refusal = refusal.WithoutOwner()
	}
	job := &api.Job{Name: refusal.Claim.Job}
	for _, j := range jobs {
		if j.Name == job.Name {
			job = j
		}
	}
	return view.ErrorInFile(api.CodeOf(err), job, refusal.Field)
}

// withoutSharedSource drops the task file from jobs that are in different namespaces. A reader of one of the jobs
// could otherwise read them all. Cutting the file apart would still reveal its variables and locals.
func withoutSharedSource(jobs []*api.Job) []*api.Job {
	first, shared := map[string]string{}, map[string]bool{} // by file name
	for _, j := range jobs {
		if j.Source != nil {
			file := j.Source.FileName
			first[file] = cmp.Or(first[file], j.Namespace())
			shared[file] = shared[file] || first[file] != j.Namespace()
		}
	}
	out := slices.Clone(jobs)
	for i, j := range jobs {
		if j.Source != nil && shared[j.Source.FileName] {
			out[i] = new(*j)
			out[i].Source = nil
		}
	}
	return out
}
