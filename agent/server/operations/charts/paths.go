package charts

import (
	"cmp"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/internal/lib/share"
	"cube/internal/protocol/history"
	"cube/internal/protocol/rpc"
)

// rankedPaths is the length of each list in api.Paths.
const rankedPaths = 10

// JobPaths implements api.PathReader.
func (s *Service) JobPaths(ctx context.Context, job string) (*api.Paths, error) {
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	if snapshot.Job(job) == nil {
		return nil, view.JobNotFound(snapshot, job)
	}
	who := api.PermissionsFrom(ctx).Who
	if err := s.reads.Wait(ctx, who, share.Each(maxReadsPerCaller)); err != nil {
		return nil, err
	}
	defer s.reads.Release(who, 1)
	var b builder
	edges, denied := edgesOf(snapshot)
	edges = b.limit(edges, "edges")
	sums := map[rpc.PathKey]rpc.Point{}
	for i, answer := range s.askForPaths(ctx, edges, job) {
		if answer == nil {
			b.missing = append(b.missing, snapshot.NodeName(edges[i]))
			continue
		}
		if answer.Full {
			b.full = append(b.full, snapshot.NodeName(edges[i]))
		}
		for _, p := range answer.Counted {
			sum := sums[p.PathKey]
			history.Merge(&sum, rpc.Point{Traffic: &p.Traffic})
			sums[p.PathKey] = sum
		}
	}
	b.noteNodes("Requests to %s are missing, because only allowed edges are counted.", denied)
	b.noteNodes("No answer from %s. Its requests are missing.", b.missing)
	b.noteNodes("Some rare paths are not counted on %s, because there are too many.", b.full)
	paths := rankPaths(sums)
	paths.Notes = b.Notes
	return paths, nil
}

// askForPaths returns nil for each edge that doesn't answer.
func (s *Service) askForPaths(ctx context.Context, edges []string, job string) []*rpc.Paths {
	answers := make([]*rpc.Paths, len(edges))
	var group errgroup.Group
	group.SetLimit(maxCalls)
	for i, id := range edges {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, dispatcher.UsageTimeout)
			defer cancel()
			w, err := s.dispatcher.WorkerOf(id)
			if err == nil {
				answers[i], err = w.Paths(ctx, job)
			}
			return err
		})
	}
	_ = group.Wait() // Failures become notes.
	return answers
}

func rankPaths(sums map[rpc.PathKey]rpc.Point) *api.Paths {
	var all []api.PathTraffic
	for key, sum := range sums {
		t := sum.Traffic
		all = append(all, api.PathTraffic{Method: key.Method, Host: key.Host, Path: key.Path,
			Requests: int64(history.Requests(t)), Errors: int64(t.Errors), P50: history.Percentile(t, 0.5),
			P95: history.Percentile(t, 0.95)})
	}
	slices.SortFunc(all, func(a, b api.PathTraffic) int {
		return cmp.Or(cmp.Compare(b.P95, a.P95), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Host, b.Host),
			cmp.Compare(a.Method, b.Method))
	})
	failing := slices.DeleteFunc(slices.Clone(all), func(p api.PathTraffic) bool { return p.Errors == 0 })
	slices.SortStableFunc(failing, func(a, b api.PathTraffic) int { return cmp.Compare(b.Errors, a.Errors) })
	out := &api.Paths{Slowest: all[:min(len(all), rankedPaths)], Failing: failing[:min(len(failing), rankedPaths)]}
	out.MoreFailing = len(failing) - len(out.Failing)
	for _, p := range all {
		out.Requests += p.Requests
		out.Errors += p.Errors
	}
	return out
}
