package link

import (
	"context"
	"time"

	"cube/api"
	"cube/client/core/runner"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// report sends status updates as they occur. Between updates, it reports the node's load. The server sets the minimum
// interval between reports.
func (s *session) report(ctx context.Context) error {
	var r retrier
	last, loadInterval := time.Now(), s.cfg.LoadInterval
	for {
		now := time.Now()
		at := s.cfg.Outbox.Due(now)
		if at.IsZero() { // No status is waiting.
			at = now.Add(time.Hour)
			if loadInterval > 0 {
				at = last.Add(loadInterval)
			}
		}
		if at.After(now) {
			if !signal.Wait(ctx, s.cfg.Outbox.Woken(), at) {
				return ctx.Err()
			}
			continue
		}
		last = now
		resp, err := s.reportOnce(ctx)
		if err != nil {
			if err := r.wait(ctx, s, err); err != nil {
				return err
			}
			continue
		}
		r = retrier{}
		s.latency.Store(int64(time.Since(now)))
		s.cfg.Outbox.SetSpacing(now, resp.Spacing)
		if loadInterval > 0 {
			loadInterval = max(s.cfg.LoadInterval, resp.LoadEvery)
		}
	}
}

func (s *session) reportOnce(ctx context.Context) (*rpc.ReportAnswer, error) {
	c := s.cfg.Outbox.Take()
	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	defer s.probeIfSlow()()
	resp, err := s.conn.Report(call, &rpc.Report{
		Node: s.cfg.NodeID, Incarnation: s.cfg.Incarnation, Ready: c.Ready, Statuses: c.Statuses, Load: s.load()})
	if err != nil {
		s.cfg.Outbox.PutBack(c)
		return nil, err
	}
	if len(c.Statuses) > 0 || c.Ready {
		// Only the leader accepts status updates, so success proves that the cluster has a leader.
		s.reconnected()
		s.runner.Post(func(r *runner.Loop) { r.Acknowledged(c.Statuses, resp.Unknown) })
	}
	return resp, nil
}

// load measures the node's load. It returns nil if the measurement fails.
func (l *Link) load() *api.NodeLoad {
	load, err := l.cfg.Load()
	if err != nil {
		l.log.Debug("failed to measure node load", "error", err)
		return nil
	}
	return load
}
