package server

import (
	"context"
	"fmt"

	"cube/api"
)

// parseAuthorized parses a submission and checks that the caller may run every job in it. The check cannot happen any
// earlier, because only the parsed file shows which namespaces, drivers and volumes it uses. It also pins
// the jobs' images.
func (s *Server) parseAuthorized(ctx context.Context, sub api.Submission, p purpose) ([]*api.Job, error) {
	jobs, err := s.parseSubmission(ctx, sub)
	if err != nil {
		return nil, err
	}
	api.SetAuditObject(ctx, describeJobs(jobs))
	check := s.newHostCheck(ctx)
	for _, j := range jobs {
		if err := check.permissions.RequireFor(api.CapRun, j.Name); err != nil {
			return nil, fmt.Errorf("job %q: %w", j.Name, err)
		}
	}
	if err := nameVolumes(s.machine.Snapshot(), jobs); err != nil {
		return nil, err
	}
	for _, j := range jobs {
		if err := check.newVersion(j); err != nil {
			return nil, explainRouteError(ctx, err, j)
		}
		// Also authorize the current version. The new version inherits its sticky disks, and the job can later be
		// reverted to the current version.
		if err := check.currentVersion(j.Name); err != nil {
			return nil, err
		}
		if err := s.authorizePriority(check.permissions, j); err != nil {
			return nil, err
		}
		if err := (imagePinner{s.machine.Snapshot(), sub.Built, p}).pinJob(j); err != nil {
			return nil, err
		}
		j.NoHostVolumes = !check.exempt(j.Name)
	}
	return jobs, s.checkCertificates(jobs)
}
