package server

import (
	"fmt"
	"slices"

	"cube/api"
)

// authorizePriority prevents jobs in one namespace from preempting normal-priority jobs in another. An existing job may
// keep its current priority so that CI can redeploy it. Callers who can already stop any job are exempt.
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
		return fmt.Errorf("job %q has a priority above %d and could preempt jobs in other namespaces: %w",
			j.Name, limit, err)
	}
	return nil
}
