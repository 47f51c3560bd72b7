package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"cube/agent/server/auditlog"
	"cube/agent/server/images"
	"cube/agent/server/previews"
	"cube/agent/server/promotion"
	"cube/agent/server/view"
	"cube/agent/server/volumes"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/jobspec"
)

// unnamedFile stands in for a missing file name, since error messages start with the name.
const unnamedFile = "<source>"

// parseSubmission parses and validates sub and returns its jobs in canonical form.
func (s *Service) parseSubmission(ctx context.Context, sub api.Submission) ([]*api.Job, error) {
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
	release, err := s.beginParse(ctx, sub.Source, sub.FileName)
	if err != nil {
		return nil, err
	}
	defer release()
	if sub.Job != nil {
		job := sub.Job.UserSpec() // make a copy, because the state retains references to the tasks
		job.Name = api.ResolveName(sub.Namespace, job.Name)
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
		j.Source.Commit = sub.Commit
		if sub.Directory != "" {
			j.File = path.Join(sub.Directory, path.Base(strings.ReplaceAll(j.Source.FileName, `\`, "/")))
		}
	}
	return file.Jobs, sub.Commit.Check()
}

// ValidateJobs implements api.Jobs.
func (s *Service) ValidateJobs(ctx context.Context, sub api.Submission) (*api.Validation, error) {
	jobs, err := s.parseSubmission(ctx, sub)
	if err != nil {
		return nil, err
	}
	// The result reveals which hosts are taken or allowed, so only check the jobs that the caller could submit.
	own := slices.DeleteFunc(slices.Clone(jobs), func(j *api.Job) bool {
		return !api.PermissionsFrom(ctx).Allows(api.CapRun, j.Namespace())
	})
	if _, err := previews.Adapt(s.replica.Snapshot(), sub.Namespace, own); err != nil {
		return nil, err
	}
	if err := s.replica.Snapshot().CheckRoutes(own...); err != nil {
		return nil, explainRouteError(ctx, err, own...)
	}
	if err := s.ingress.CheckCertificates(own); err != nil {
		return nil, err
	}
	v := &api.Validation{Warnings: wording.FileWarnings(jobs)}
	for _, j := range jobs {
		v.Jobs = append(v.Jobs, j.Redacted())
	}
	return v, nil
}

// checkNodeAccess rejects jobs that are not allowed to run on any node. It only provides an early error: the scheduler
// and the clients enforce the nodes' allowlists.
func checkNodeAccess(snapshot *fsm.Snapshot, jobs ...*api.Job) error {
	for _, j := range jobs {
		var field *api.FieldError
		if errors.As(j.CheckNodeAccess(snapshot.Nodes()), &field) {
			return view.ErrorInFile(api.CodeForbidden, j, field)
		}
	}
	return nil
}

// parsed is a submission that the caller may run.
type parsed struct {
	jobs           []*api.Job
	warnings       []api.Problem
	previewChanges []string
	orphans        []string
	built          []api.BuiltImage // including those that are promoted
}

// parseAuthorized parses a submission and checks that the caller may run every job in it. The check cannot happen any
// earlier, because only the parsed file shows which namespaces, drivers and volumes it uses. It also pins
// the jobs' cluster images.
func (s *Service) parseAuthorized(ctx context.Context, sub api.Submission, p images.Purpose) (out parsed, _ error) {
	jobs, err := s.parseSubmission(ctx, sub)
	if err != nil {
		return out, err
	}
	api.SetAuditObject(ctx, auditlog.DescribeJobs(jobs))
	for _, j := range jobs {
		if err := api.PermissionsFrom(ctx).RequireFor(api.CapRun, j.Name); err != nil {
			return out, fmt.Errorf("job %q: %w", j.Name, err)
		}
		if err := s.keepEnvValues(j); err != nil {
			return out, err
		}
	}
	snapshot := s.replica.Snapshot()
	preview, err := previews.Adapt(snapshot, sub.Namespace, jobs)
	if err != nil {
		return out, err
	}
	out = parsed{jobs: jobs, previewChanges: preview.Changes, orphans: orphans(ctx, snapshot, sub, jobs)}
	if err := api.CheckReleaseSteps(jobs); err != nil {
		return out, err
	}
	if err := volumes.Name(snapshot, jobs); err != nil {
		return out, err
	}
	if err := previews.CheckVolumes(jobs); err != nil {
		return out, err
	}
	if err := s.authorizeHosts(ctx, jobs); err != nil {
		return out, err
	}
	if err := checkRenamed(snapshot, jobs, out.orphans); err != nil {
		return out, err
	}
	if err := s.pinImages(ctx, sub, &out, p); err != nil || (sub.OnlySeeds && p == images.ForSimulate) {
		return out, err
	}
	out.warnings = append(out.warnings, preview.Warnings...)
	if err := s.addSecretFiles(jobs, sub.Built); err != nil {
		return out, err
	}
	if err := s.backups.CheckVolumeBackups(s.replica.Snapshot(), jobs); err != nil {
		return out, err
	}
	return out, s.ingress.CheckCertificates(jobs)
}

// authorizeHosts checks what the jobs may do on their nodes.
func (s *Service) authorizeHosts(ctx context.Context, jobs []*api.Job) error {
	check := s.access.NewHostCheck(ctx)
	for _, j := range jobs {
		j.NoHostVolumes = !check.Exempt(j.Name)
		if err := check.NewVersion(j); err != nil {
			return explainRouteError(ctx, err, j)
		}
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
func (s *Service) pinImages(ctx context.Context, sub api.Submission, out *parsed, p images.Purpose) error {
	promoted, err := promotion.Apply(ctx, s.replica.Snapshot(), sub, out.jobs)
	if err != nil {
		return err
	}
	if p == images.ForSubmit {
		err = promoted.Copy(ctx, s.images)
	}
	out.warnings = promoted.Warnings
	out.built = append(promoted.Built, sub.Built...)
	for i := 0; err == nil && i < len(out.jobs); i++ {
		err = images.Pin(s.replica.Snapshot(), out.jobs[i], out.built, p)
	}
	return err
}

// resolveImages pins the tags of a submission, and settles the VOLUMEs of the images that they stand for.
func (s *Service) resolveImages(ctx context.Context, sub parsed, pull api.PullPolicy,
	p images.Purpose) (images.TagPins, error) {
	pins, err := s.images.PinTags(ctx, sub.jobs, pull, p)
	if err != nil {
		return pins, err
	}
	warnings, err := s.images.SettleVolumes(ctx, sub.jobs, sub.built, p)
	pins.Warnings = append(pins.Warnings, warnings...)
	volumes.NameAdded(s.replica.Snapshot(), sub.jobs)
	return pins, err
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

// asStored converts submitted jobs to the form in which they would be stored, so that a dry run can compare them with
// the current versions.
func (s *Service) asStored(ctx context.Context, snapshot *fsm.Snapshot, jobs []*api.Job) (err error) {
	for i := range jobs {
		if jobs[i], err = snapshot.PinSecrets(jobs[i]); err != nil {
			return err
		}
	}
	if err := s.keyring.SealJobs(jobs); err != nil {
		return err
	}
	s.access.SetGrantors(ctx, snapshot, jobs)
	return nil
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
