package autoscale

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/core/loop/looptest"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
)

func TestRequestsAreSummedOverEdges(t *testing.T) {
	web := func(counter uint64, elapsed, busy time.Duration) map[string]rpc.RequestTotal {
		return map[string]rpc.RequestTotal{"web": {Counter: counter, Elapsed: elapsed, Busy: busy}}
	}
	earlier := edgeReadings{"a": web(1, 100, 500), "b": web(2, 7, math.MaxInt64), "silent": nil}
	a := web(1, 110, 530) // 3 requests in flight
	for name, c := range map[string]struct {
		latest   edgeReadings
		want     float64
		complete bool
	}{
		"one edge has left":        {edgeReadings{"a": a}, 3, true},
		"two edges, one overflows": {edgeReadings{"a": a, "b": web(2, 27, math.MinInt64+9)}, 3.5, true},
		"no edges":                 {edgeReadings{}, 0, false},
		"no response":              {edgeReadings{"a": a, "b": nil}, 3, false},
		"restarted":                {edgeReadings{"a": web(9, 110, 530)}, 0, false},
		"new edge":                 {edgeReadings{"a": a, "c": web(0, 10, 10)}, 3, false},
		"responds again":           {edgeReadings{"a": a, "silent": web(3, 10, 10)}, 3, false},
		"no time has passed":       {edgeReadings{"a": web(1, 100, 530)}, 0, false},
		"the total has shrunk":     {edgeReadings{"a": web(1, 110, 400)}, 0, false},
	} {
		if got, complete := c.latest.averageSince(earlier, "web"); got != c.want || complete != c.complete {
			t.Errorf("%s: %v requests, complete = %t; want %v, %t", name, got, complete, c.want, c.complete)
		}
	}
}

// restartWithRoute stops the job, and starts it again with a route and the given policy.
func (r *autoscaleRig) restartWithRoute(policy *api.Scale) {
	job := r.Machine.Snapshot().Job("web").UserSpec()
	task := *job.Tasks[0]
	task.Ports = []api.Port{{Label: "http"}}
	task.Routes = []api.Route{{Host: "web.test", Port: "http"}}
	task.Scale = policy
	job.Tasks[0] = &task
	for _, change := range []fsm.Body{&fsm.StopJob{Name: "web"}, &fsm.RegisterJobs{Jobs: []*api.Job{job}}} {
		r.Apply(change)
		r.Schedule()
		r.Report(api.HealthHealthy)
	}
	r.finishDeployment()
}

// TestLoopScalesOnRequests runs the whole loop with an edge that has a constant number of requests in flight.
func TestLoopScalesOnRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &autoscaleRig{Cluster: looptest.New(t)}
		r.Apply(&fsm.AcceptMember{Member: api.MemberKey{ID: "edge", Role: api.RoleClient, Edge: true}})
		r.Apply(&fsm.RegisterNode{Ready: true, Node: &api.Node{ID: "edge", Name: "edge", Edge: &api.EdgeInfo{},
			Resources: api.Resources{CPU: 1, Memory: 1, Disk: 1}}})
		r.restartWithRoute(&api.Scale{Min: 2, Max: 10, Requests: 10})

		var inFlight atomic.Int64 // -1 while the edge doesn't respond
		var total rpc.RequestTotal
		r.readRequests = func(_ context.Context, edges, services []string) []map[string]rpc.RequestTotal {
			if !slices.Equal(edges, []string{"edge"}) || !slices.Equal(services, []string{"web.web"}) {
				t.Errorf("the loop asked the edges %q about the services %q", edges, services)
			}
			if inFlight.Load() < 0 {
				return make([]map[string]rpc.RequestTotal, 1)
			}
			total.Elapsed += autoscaleInterval
			total.Busy += time.Duration(inFlight.Load()) * autoscaleInterval
			return []map[string]rpc.RequestTotal{{"web.web": total}}
		}
		inFlight.Store(55)
		r.elect()
		defer r.stop()
		r.wantCounts(time.Minute) // The first reading yields no average.
		r.wantCounts(time.Minute, 6)
		inFlight.Store(-1)
		r.wantCounts(time.Hour, 6)
		inFlight.Store(5)
		r.wantCounts(scaleDownAfter, 6)
		r.wantCounts(time.Minute, 6, 5)
	})
}
