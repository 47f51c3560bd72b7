package charts

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/protocol/rpc"
)

func TestEdgesAddUpAndSilenceIsNotZero(t *testing.T) {
	b := newBuilder(time.Unix(1060, 0), time.Minute)
	b.expectJob(&api.Job{Name: "web", Tasks: []*api.Task{{Name: "web", Routes: []api.Route{{Host: "a.test"}}}}})
	answer := func() *rpc.History {
		return &rpc.History{Series: []rpc.Series{
			{Points: []rpc.Point{{At: 1000, EdgeSeconds: 10}, {At: 1010}, {At: 1020, EdgeSeconds: 10},
				{At: 1021, EdgeSeconds: 10}, {At: 9000, EdgeSeconds: 10}}},
			{SeriesKey: rpc.SeriesKey{Service: "web.web", Route: "a.test"},
				Points: []rpc.Point{{At: 1000, Traffic: &rpc.Traffic{Errors: 5, Latency: [32]uint32{3: 30}}}}},
		}}
	}
	b.add(source{traffic: true}, answer())
	b.add(source{traffic: true}, answer())
	b.add(source{usage: true}, answer()) // not an edge
	b.add(source{name: "n4", traffic: true, silent: true}, nil)
	charts := b.finish()
	p := charts.Routes[0].Points
	if len(p) != 2 || p[0].Requests != 6 || p[0].Errors != 1 || p[0].P95 == 0 || p[1] != (api.RoutePoint{At: 1020}) {
		t.Errorf("got %+v", p)
	}
	if len(charts.Notes) != 1 || !strings.Contains(charts.Notes[0], "n4") {
		t.Errorf("got notes %q", charts.Notes)
	}
}

func TestPathsCountWhatTheyLeaveOut(t *testing.T) {
	sums := map[rpc.PathKey]rpc.Point{}
	for i := range 26 {
		sums[rpc.PathKey{Path: "/" + strconv.Itoa(i)}] = rpc.Point{Traffic: &rpc.Traffic{Errors: 2}}
	}
	if got := rankPaths(sums); len(got.Failing) != 10 || got.MoreFailing != 16 || got.Errors != 52 {
		t.Errorf("got %+v", got)
	}
}
