package ingress

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/internal/protocol/rpc"
)

const (
	accessLogWait  = 5 * time.Second // for each edge
	accessLogCalls = 4               // edges that are asked at once; each answer can take megabytes
)

// AccessLog implements api.Routing. The cursor has a time for each edge, because their clocks differ.
func (s *Service) AccessLog(ctx context.Context, job string, q api.AccessLogQuery) (*api.AccessLog, error) {
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	if snapshot.Job(job) == nil {
		return nil, view.JobNotFound(snapshot, job)
	}
	cursor, err := url.ParseQuery(q.Cursor)
	if err != nil || q.Tail < 0 {
		return nil, api.Errorf(api.CodeInvalid, "tail must not be negative, and cursor must be from an earlier answer")
	}
	tail := min(cmp.Or(q.Tail, api.MaxAccessLog), api.MaxAccessLog)
	out := &api.AccessLog{}
	merged := mergedLog{tail: tail}
	var mu sync.Mutex // guards out, merged and cursor
	var calls errgroup.Group
	calls.SetLimit(accessLogCalls)
	for _, n := range snapshot.Edges() {
		if n.Status == api.NodeDown {
			continue
		}
		mu.Lock()
		after, _ := time.Parse(time.RFC3339Nano, cursor.Get(n.Name))
		mu.Unlock()
		calls.Go(func() error {
			log, err := s.edgeLog(ctx, n.ID, &rpc.AccessLogQuery{Job: job, Host: q.Host, After: after, Tail: tail})
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				out.Unreachable = append(out.Unreachable, n.Name)
				return nil
			}
			for i, r := range log.Requests {
				log.Requests[i].Edge = n.Name
				cursor.Set(n.Name, r.Time.Format(time.RFC3339Nano))
			}
			merged.add(log.Requests, snapshot.EdgeAllowed(n.ID))
			return nil
		})
	}
	_ = calls.Wait()
	slices.Sort(out.Unreachable)
	out.Requests = merged.requests()
	out.Cursor = cursor.Encode()
	return out, nil
}

func (s *Service) edgeLog(ctx context.Context, node string, q *rpc.AccessLogQuery) (*rpc.AccessLog, error) {
	worker, err := s.dispatcher.WorkerOf(node)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, accessLogWait)
	defer cancel()
	return worker.AccessLog(ctx, q)
}

// mergedLog keeps the latest requests of all edges. Any node can claim to be an edge and invent requests from the
// future, so the edges that aren't allowed only get the room that the others leave.
type mergedLog struct {
	tail            int
	allowed, others []api.LoggedRequest
}

func (m *mergedLog) add(requests []api.LoggedRequest, allowed bool) {
	if allowed {
		m.allowed = latestRequests(m.tail, m.allowed, requests)
	} else {
		m.others = latestRequests(m.tail, m.others, requests)
	}
}

func (m *mergedLog) requests() []api.LoggedRequest {
	return latestRequests(m.tail, m.allowed, latestRequests(m.tail-len(m.allowed), m.others))
}

// latestRequests never returns nil, which would be null in JSON.
func latestRequests(n int, lists ...[]api.LoggedRequest) []api.LoggedRequest {
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b api.LoggedRequest) int { return a.Time.Compare(b.Time) })
	return append([]api.LoggedRequest{}, all[max(0, len(all)-n):]...)
}
