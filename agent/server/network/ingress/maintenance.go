package ingress

import (
	"context"
	"strconv"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/brief"
	"cube/fsm"
)

// SetMaintenance implements api.Routing.
func (s *Service) SetMaintenance(_ context.Context, job string, r api.MaintenanceRequest,
	w api.WriteMeta) ([]api.Maintenance, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	r.Host = brief.Text(api.CanonicalHost(r.Host), maxHost)
	w = auditlog.About(w, job, auditlog.Fields("host", r.Host, "on", strconv.FormatBool(r.On)))
	command := &fsm.SetMaintenance{Job: job, MaintenanceRequest: r}
	if _, err := s.replica.Apply(command, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	return append([]api.Maintenance{}, s.replica.Snapshot().Maintenance(job)...), nil
}

// maxHost is longer than any valid host name.
const maxHost = 260
