package ingress

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/view"
	"cube/api"
	"cube/internal/lib/rpc"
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
		return nil, view.JobNotFound(job)
	}
	cursor, err := url.ParseQuery(q.Cursor)
	if err != nil || q.Tail < 0 {
		return nil, api.Errorf(api.CodeInvalid, "tail must not be negative, and cursor must be from an earlier answer")
	}
	tail := min(cmp.Or(q.Tail, api.MaxAccessLog), api.MaxAccessLog)
	out := &api.AccessLog{Requests: []api.LoggedRequest{}}
	var mu sync.Mutex // guards out and cursor
	var calls errgroup.Group
	calls.SetLimit(accessLogCalls)
	for n := range snapshot.Nodes() {
		if n.Edge == nil || n.Status == api.NodeDown {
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
			for _, r := range log.Requests {
				r.Edge = n.Name
				out.Requests = append(out.Requests, r)
				cursor.Set(n.Name, r.Time.Format(time.RFC3339Nano))
			}
			slices.SortStableFunc(out.Requests, func(a, b api.LoggedRequest) int { return a.Time.Compare(b.Time) })
			out.Requests = out.Requests[max(0, len(out.Requests)-tail):]
			return nil
		})
	}
	_ = calls.Wait()
	slices.Sort(out.Unreachable)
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
