package dispatcher

import (
	"context"
	"slices"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
)

// deliverTimeout limits how long a leader that answers pings may take to commit reports. It is long, because sending
// them again would only add to the leader's work.
const deliverTimeout = time.Minute

// Report implements rpc.Dispatcher. It returns after the leader has committed the statuses. A report that contains only
// the node's load is not forwarded, because load data reaches the leader with the periodic session reports.
func (s *Service) Report(ctx context.Context, r *rpc.Report) (*rpc.ReportAnswer, error) {
	now := time.Now()
	s.registry.SetLoad(r.Node, r.Incarnation, r.Load)
	s.reportRate.Count(now)
	spacing, loads := s.reportRate.Spacing(s.registry.Len(), now), s.registry.LoadInterval()
	if len(r.Statuses) == 0 && !r.Ready {
		return &rpc.ReportAnswer{Index: s.replica.Snapshot().Index(), Spacing: spacing, LoadEvery: loads}, nil
	}
	_, size := sizeOf(r.Statuses)
	if err := s.writes.spend(ctx, r.Node, reportCost+size); err != nil {
		return nil, err
	}
	outcome, err := replica.RetryAtLeader(ctx, s.replica, canRetryReport,
		func() (rpc.ReportOutcome, error) { return s.deliverOne(ctx, r) },
		func(string) (rpc.ReportOutcome, error) {
			forwarded := *r
			forwarded.Load = nil
			return s.forwarder.submit(ctx, &forwarded)
		})
	switch {
	case err != nil:
		return nil, err
	case outcome.Refused != nil:
		return nil, outcome.Refused
	}
	outcome.Spacing = spacing
	outcome.LoadEvery = loads
	return &outcome.ReportAnswer, nil
}

// canRetryReport reports whether a failed report should be resent. Duplicates are harmless because status updates are
// idempotent.
func canRetryReport(err error) bool {
	return replica.NotWritten(err) || api.CodeOf(err) == api.CodeUnavailable || api.CodeOf(err) == api.CodeUnknown
}

func (s *Service) deliverOne(ctx context.Context, r *rpc.Report) (rpc.ReportOutcome, error) {
	resp, err := s.Deliver(ctx, &rpc.ReportBatch{Reports: []rpc.Report{*r}})
	if err != nil {
		return rpc.ReportOutcome{}, err
	}
	return resp.Answers[0], nil
}

// forwardBatch sends a batch of node reports to the leader.
func (s *Service) forwardBatch(ctx context.Context, reports []*rpc.Report) ([]rpc.ReportOutcome, error) {
	leader, self, known := s.replica.LeaderInfo()
	if self || !known {
		return nil, replica.NotLeader()
	}
	call, cancel := context.WithTimeout(ctx, deliverTimeout)
	defer cancel()
	defer replica.CancelWhenReplaced(s.replica, leader.ID, 0, cancel)()
	batch := &rpc.ReportBatch{Reports: make([]rpc.Report, len(reports))}
	for i, r := range reports {
		batch.Reports[i] = *r
	}
	resp, err := s.peers.Peer(leader.ID).Deliver(call, batch)
	if err != nil {
		if call.Err() != nil && ctx.Err() == nil { // The call timed out, or the leader was replaced.
			return nil, api.Errorf(api.CodeUnavailable, "the leader did not accept the reports: %w", err)
		}
		return nil, err
	}
	if len(resp.Answers) != len(reports) {
		return nil, api.Errorf(api.CodeInternal, "the leader returned results for %d of %d reports", len(resp.Answers),
			len(reports))
	}
	return resp.Answers, nil
}

// Deliver implements rpc.Peer.
func (s *Service) Deliver(ctx context.Context, b *rpc.ReportBatch) (*rpc.ReportBatchAnswer, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	s.reportCount.Add(uint64(len(b.Reports)))
	results := make([]rpc.ReportOutcome, len(b.Reports))
	var statuses []fsm.NodeReport
	for i := range b.Reports {
		r := &b.Reports[i]
		s.Directory(l).SetLoad(r.Node, r.Load)
		if node := snapshot.Node(r.Node); node == nil || node.Incarnation != r.Incarnation {
			results[i].Refused = api.Errorf(api.CodeConflict, "node %.32s must register first", r.Node)
			continue
		}
		results[i].Index = snapshot.Index()
		if len(r.Statuses) > 0 {
			statuses = append(statuses, fsm.NodeReport{Node: r.Node, Statuses: r.Statuses})
		}
	}
	if len(statuses) > 0 {
		result, err := s.reports.Get(l).submit(ctx, statuses)
		if err != nil {
			return nil, err
		}
		s.acknowledge(snapshot, b.Reports, results, result)
	}
	if err := s.commitReady(snapshot, b.Reports, results); err != nil {
		return nil, err
	}
	return &rpc.ReportBatchAnswer{Answers: results}, nil
}

// acknowledge fills in the responses to reports whose statuses were committed.
func (s *Service) acknowledge(snapshot *fsm.Snapshot, reports []rpc.Report, results []rpc.ReportOutcome,
	result commitResult) {
	for i := range reports {
		if results[i].Refused != nil || len(reports[i].Statuses) == 0 {
			continue
		}
		results[i].Index = result.index
		if len(result.unknown) == 0 {
			continue
		}
		for _, status := range reports[i].Statuses {
			if !slices.Contains(result.unknown, status.ID) {
				continue
			}
			// The ID may have been flagged as unknown because another node in the same batch reported it. Only tell
			// this node if the allocation really isn't assigned to it.
			if row, ok := snapshot.Row(status.ID); !ok || row.Node != reports[i].Node {
				results[i].Unknown = append(results[i].Unknown, status.ID)
			}
		}
	}
}

// commitReady records which nodes have cleaned up their inventory and are ready for new instances.
func (s *Service) commitReady(snapshot *fsm.Snapshot, reports []rpc.Report, results []rpc.ReportOutcome) error {
	entries := make(map[int]replica.Proposal)
	for i := range reports {
		r := &reports[i]
		if results[i].Refused != nil {
			continue
		}
		if r.Ready && snapshot.Node(r.Node).Status == api.NodeInitializing {
			entries[i] = s.replica.Begin(&fsm.NodeReady{Node: r.Node, Incarnation: r.Incarnation},
				replica.NodeOrigin(r.Node))
		}
	}
	for i := range reports {
		entry, ok := entries[i]
		if !ok {
			continue
		}
		result, err := entry.Wait()
		switch {
		case err != nil && replica.LostLeadership(err):
			return err
		case err != nil:
			results[i].Refused = &api.Error{Code: api.CodeOf(err), Message: err.Error()}
		default:
			results[i].Index = max(results[i].Index, result.Index)
		}
	}
	return nil
}

// commitResult is the result of committing the status updates from a single request.
type commitResult struct {
	index   uint64
	unknown []api.ID // nonexistent allocations referenced by the log entry
}

// commitReports commits status updates from multiple requests as a single log entry.
func (s *Service) commitReports(_ context.Context, lists [][]fsm.NodeReport) ([]commitResult, error) {
	s.entryCount.Add(1)
	reports, now := slices.Concat(lists...), time.Now()
	entry := s.replica.Begin(&fsm.UpdateStatuses{Reports: reports}, replica.LoopOrigin("reports"))
	// In a busy cluster, the next batch is certain to come, so other writes travel with it.
	for range reports {
		s.commitRate.Count(now)
	}
	s.replica.FlushAndHold(s.commitRate.Spacing(0, now))
	result, err := entry.Wait()
	if err != nil {
		return nil, err
	}
	return slices.Repeat([]commitResult{{result.Index, result.Unknown}}, len(lists)), nil
}
