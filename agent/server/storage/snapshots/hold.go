package snapshots

import (
	"context"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/brief"
	"cube/fsm"
)

// reportWait is how long each leader gives the nodes to report. A node retries every five seconds, but may first have
// to time out on the addresses of lost servers.
const reportWait = 30 * time.Second

// Lead notes when the nodes could begin to report. A restore starts a new leadership.
func (s *Service) Lead(l *replica.Leadership) { s.leadingSince.Set(l, time.Now()) }

// Hold implements api.Snapshots.
func (s *Service) Hold(ctx context.Context) (*api.Hold, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	h := s.replica.Snapshot().Hold()
	if len(h.Absent) > 0 {
		h.Wait = max(0, reportWait-time.Since(s.leadingSince.Get(l)))
	}
	return h, s.replica.VerifyLeadership(ctx, l)
}

// Resume implements api.Snapshots.
func (s *Service) Resume(ctx context.Context, w api.WriteMeta) error {
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	h, err := s.Hold(ctx)
	if err != nil {
		return err
	}
	if h.Wait > 0 {
		return api.Errorf(api.CodeBusy, "still waiting for %s to report, for up to %s", brief.List(h.Absent, 5),
			brief.Duration(h.Wait.Truncate(time.Second)+time.Second))
	}
	w = auditlog.About(w, "", auditlog.Fields("absent", len(h.Absent), "orphans", len(h.Orphans)))
	_, err = s.replica.Apply(&fsm.Resume{}, replica.UserOrigin(w))
	return err
}
