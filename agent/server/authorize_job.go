package server

import (
	"context"
	"fmt"
	"slices"

	"cube/api"
)

// parseAuthorized parses a submission and checks that the caller may run every job in it. The check cannot happen any
// earlier, because only the parsed file shows which namespaces, drivers and volumes it uses.
func (s *Server) parseAuthorized(ctx context.Context, sub api.Submission) ([]*api.Job, error) {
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
		if err := check.newVersion(j); err != nil {
			return nil, explainRouteError(ctx, err, j)
		}
		// Also authorize the current version: the new one inherits its sticky disks, and the job can be reverted to it.
		if err := check.currentVersion(j.Name); err != nil {
			return nil, err
		}
		if err := s.authorizePriority(check.permissions, j); err != nil {
			return nil, err
		}
		j.NoHostVolumes = !check.exempt(j.Name)
	}
	return jobs, s.checkCertificates(jobs)
}

// authorizePriority keeps one namespace from preempting another's ordinary jobs. A job may keep a priority that it
// already has, so that CI can deploy it. Callers who can stop every job anyway are not restricted.
func (s *Server) authorizePriority(p *api.Permissions, j *api.Job) error {
	limit := api.DefaultPriority
	if current := s.machine.Snapshot().Job(j.Name); current != nil && current.Type == j.Type {
		limit = max(limit, current.Priority)
	}
	if j.Priority <= limit || !slices.Contains(s.cfg.Policy.Preempt, j.Type) ||
		p.Allows(api.CapRun, api.AllNamespaces) {
		return nil
	}
	if err := p.RequireFor(api.CapHost, j.Name); err != nil {
		return fmt.Errorf("job %q could preempt other namespaces with a priority above %d: %w", j.Name, limit, err)
	}
	return nil
}
