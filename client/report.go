package client

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/client/instance"
	"cube/internal/lib/rpc"
	"cube/internal/lib/signal"
)

// reportTimeout allows time for a Raft commit on a busy cluster.
const reportTimeout = 30 * time.Second

// report sends status updates as they occur. Between updates, it reports the node's load. The server sets the minimum
// interval between reports.
func (s *session) report(ctx context.Context) error {
	var r retrier
	last, loadInterval := time.Now(), s.c.cfg.Tuning.LoadInterval
	for {
		now := time.Now()
		at := s.out.due(now)
		switch {
		case !at.IsZero():
		case loadInterval > 0:
			at = last.Add(loadInterval)
		default:
			at = now.Add(time.Hour)
		}
		if at.After(now) {
			if !signal.Wait(ctx, s.out.wake, at) {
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
		s.out.space(now, resp.Spacing)
		if loadInterval > 0 {
			loadInterval = max(s.c.cfg.Tuning.LoadInterval, resp.LoadEvery)
		}
	}
}

func (s *session) reportOnce(ctx context.Context) (*rpc.ReportAnswer, error) {
	c := s.out.take()
	call, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	defer s.probeIfSlow()()
	resp, err := s.conn.Report(call, &rpc.Report{
		Node: s.c.id, Incarnation: s.c.incarnation, Ready: c.ready, Statuses: c.statuses, Load: s.c.load()})
	if err != nil {
		s.out.putBack(c)
		return nil, err
	}
	if len(c.statuses) > 0 || c.ready {
		// Only the leader accepts status updates, so success proves that the cluster has a leader.
		s.reconnected()
		s.runner.post(func() { s.runner.acknowledged(c.statuses, resp.Unknown) })
	}
	return resp, nil
}

// acknowledged records which statuses the servers have accepted. If an allocation is unknown to them, the node
// re-registers to find out whether to stop it.
func (r *runner) acknowledged(statuses []api.AllocationStatus, unknown []api.ID) {
	register := false
	for i := range statuses {
		s := &statuses[i]
		a := r.allocs[s.ID]
		if a == nil || a.Acked() >= s.Seq {
			continue
		}
		note(a, instance.Acknowledged{Seq: s.Seq})
		if slices.Contains(unknown, s.ID) && !a.Ended() {
			register = true
		}
		if a.Status().HasDisk && !a.EverStarted() {
			r.markDirty(a) // See dataReady.
		}
		r.saveAllocation(a)
		r.retain(a)
	}
	if register {
		r.c.link.resync()
	}
}

// reportAll resends the status of every non-terminal allocation. The servers request this when their copy may be out of
// date.
func (r *runner) reportAll() {
	for _, a := range r.allocs {
		if !a.Ended() && a.Status().Seq > 0 {
			note(a, instance.Acknowledged{})
			r.out.put(a.Report(), time.Now())
		}
	}
}
