package scale

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/internal/tools/bench/fleet"
	"cube/internal/tools/bench/load"
	"cube/internal/tools/bench/result"
)

// Followers makes the nodes follow service names during Churn. The zero value turns this off.
type Followers struct {
	Names    int // names per node
	Churning int // how many of them belong to short-lived jobs
	Edges    int
}

// routeEvery adds a route to every nth short-lived job, so that the ingress changes too.
const routeEvery = 50

// following returns the fleet's configuration, and gives the short-lived jobs their ports and routes.
func (f Followers) following(steady, churning []load.Job) *fleet.Following {
	out := &fleet.Following{SteadyPerNode: f.Names - f.Churning, ChurningPerNode: f.Churning, Edges: f.Edges}
	for _, j := range steady {
		out.Steady = append(out.Steady, j.Service())
	}
	for i := range churning {
		churning[i].Port = true
		churning[i].Route = i%routeEvery == 0
		out.Churning = append(out.Churning, churning[i].Service())
	}
	return out
}

// startFollowers starts the followers and waits until every node has the endpoints of its names.
func (s *testbed) startFollowers(ctx context.Context, jobs []load.Job) error {
	if err := s.fleets[0].StartFollowing(); err != nil {
		return err
	}
	_, err := s.awaitFollowers(ctx, jobs)
	return err
}

// awaitFollowers waits until all followers agree with the servers, so that a change that never arrives fails the run.
// It returns the updates that have arrived since the previous call.
func (s *testbed) awaitFollowers(ctx context.Context, jobs []load.Job) (fleet.FollowStats, error) {
	const subsetSize = 32
	err := s.withTimeout(ctx, func(ctx context.Context) error {
		counts, err := s.fleets[0].EndpointCounts()
		if err != nil {
			return err
		}
		summaries, _, err := s.apiClient.ListJobs(ctx, api.Query{})
		if err != nil {
			return err
		}
		stopped := map[string]bool{}
		for _, j := range summaries {
			stopped[j.Name] = j.Stopped
		}
		for _, j := range jobs {
			if stopped[j.Name] {
				j.Count = 0
			}
			wrong := func(n int) bool { return n < min(j.Count, subsetSize) || n > j.Count }
			for slices.ContainsFunc(counts[j.Service()], wrong) {
				if err := sleep(ctx, time.Second); err != nil {
					return fmt.Errorf("followers have %v of the %d endpoints of %s: %w", counts[j.Service()], j.Count,
						j.Name, err)
				}
				counts, err = s.fleets[0].EndpointCounts()
				if err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return fleet.FollowStats{}, err
	}
	return s.fleets[0].TakeArrivals()
}

func (f Followers) report(r *result.Result, stats fleet.FollowStats, due []load.Stop) {
	r.Set("follow", f.Names)
	r.Set("follow-churning", f.Churning)
	r.Set("edges", f.Edges)
	r.Note("The time for a change to reach a follower includes the commit. It starts when a node reports an instance as healthy, or when a job is due to be stopped")
	stops := map[string][]int64{}
	for _, stop := range due {
		stops[stop.Job.Service()] = append(stops[stop.Job.Service()], stop.Due.UnixNano())
	}
	add := func(who string, a fleet.Arrivals) {
		var stopped []time.Duration
		for name, times := range a.Emptied {
			for _, at := range times {
				if i, _ := slices.BinarySearch(stops[name], at); i > 0 {
					stopped = append(stopped, time.Duration(at-stops[name][i-1]))
				}
			}
		}
		if len(stopped) == 0 {
			return
		}
		r.Add("healthy instance to "+who+", p50", percentile(a.Healthy, 50, time.Millisecond), "ms")
		r.Add("healthy instance to "+who+", p99", percentile(a.Healthy, 99, time.Millisecond), "ms")
		r.Add("stopped job to "+who+", p99", percentile(stopped, 99, time.Millisecond), "ms")
		r.Add("updates to "+who, float64(a.Updates), "")
		r.Add("updates to "+who+" per change", float64(a.Updates)/float64(len(stopped)+len(a.Healthy)), "")
	}
	add("edges", stats.Edges)
	add("other nodes", stats.Nodes)
}
