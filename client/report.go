package client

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
	last, loadInterval := time.Now(), s.c.cfg.Tuning.LoadInterval
	for {
		now := time.Now()
		at := s.out.Due(now)
		if at.IsZero() { // No status is waiting.
			at = now.Add(time.Hour)
			if loadInterval > 0 {
				at = last.Add(loadInterval)
			}
		}
		if at.After(now) {
			if !signal.Wait(ctx, s.out.Woken(), at) {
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
		s.out.SetSpacing(now, resp.Spacing)
		if loadInterval > 0 {
			loadInterval = max(s.c.cfg.Tuning.LoadInterval, resp.LoadEvery)
		}
	}
}

func (s *session) reportOnce(ctx context.Context) (*rpc.ReportAnswer, error) {
	c := s.out.Take()
	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	defer s.probeIfSlow()()
	resp, err := s.conn.Report(call, &rpc.Report{
		Node: s.c.id, Incarnation: s.c.incarnation, Ready: c.Ready, Statuses: c.Statuses, Load: s.c.load()})
	if err != nil {
		s.out.PutBack(c)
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
func (c *Client) load() *api.NodeLoad {
	load, err := c.cfg.Machine.Load(c.cfg.DataDir)
	if err != nil {
		c.log.Debug("failed to measure node load", "error", err)
		return nil
	}
	return load
}
