package routing

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"cube/api"
	"cube/internal/model"
)

// The hashes are deterministic, so these tests don't depend on chance.
func TestSubsetsAreCloseAndEven(t *testing.T) {
	const nodes, instances = 1000, 200
	s := newServer(t, instances)
	s.submit("web", task("web", instances, port("http", 80)))
	s.start(0, instances, instances)
	callers := map[api.ID]int{}
	for i := range nodes {
		var distances [3]int
		for _, e := range s.follow(i, "web").service().Endpoints {
			callers[e.ID]++
			distances[e.Distance]++
		}
		if own := int(bit(i < instances)); distances != [3]int{own, subsetSize - own, 0} {
			t.Fatalf("node %d has these numbers of endpoints by distance: %v", i, distances)
		}
	}
	const mean = nodes * subsetSize / instances
	counts := slices.Collect(maps.Values(callers))
	if len(counts) != instances || slices.Min(counts) < mean*2/3 || slices.Max(counts) > mean*4/3 {
		t.Errorf("%d instances have %d to %d callers, want about %d", len(counts), slices.Min(counts),
			slices.Max(counts), mean)
	}
}

func TestNodeIsWokenExactlyWhenItsSubsetChanges(t *testing.T) {
	s := newServer(t, 10)
	s.submit("web", task("web", 100, port("http", 80)))
	ids := s.start(0, 100, 10)
	node := s.follow(0, "web")
	r := rand.New(rand.NewPCG(1, 1))
	healths := []api.HealthStatus{api.HealthHealthy, api.HealthUnhealthy, api.HealthUnknown}
	for i := range 2000 {
		before := node.service()
		s.report(healths[r.IntN(len(healths))], ids[r.IntN(len(ids))])
		s.sync()
		woken := node.woken()
		node.follower.views["web"].invalidate()
		if changed := node.service() != before; woken != changed {
			t.Fatalf("step %d: woken = %v, changed = %v", i, woken, changed)
		}
	}
}

func TestSubsetKeepsUnhealthyAndAddsHealthy(t *testing.T) {
	s := newServer(t, 10)
	s.submit("web", task("web", 100, port("http", 80)))
	s.start(0, 100, 10)
	node := s.follow(0, "web")
	for _, e := range node.service().Endpoints {
		s.report(api.HealthUnhealthy, e.ID)
	}
	healthy := node.count(func(e model.Endpoint) bool { return e.State == model.EndpointHealthy })
	if all := len(node.latest.Endpoints); healthy != subsetSize/2 || all-healthy != subsetSize {
		t.Errorf("%d of %d endpoints are healthy", healthy, all)
	}
}

func TestEdgeAlwaysGetsCanaries(t *testing.T) {
	const count = edgeSubsetSize + 101
	s := newServer(t, 2)
	s.submit("web", task("web", count+1, port("http", 80)))
	s.start(0, count, 1)
	next := task("web", count+1, port("http", 80))
	next.Image = "newer"
	next.Update.Canary = 1
	s.submit("web", next)
	s.start(count, count+1, 2) // in the other datacenter, so it ranks last
	edge := s.follow(0, "web")
	edge.edge = true
	canaries := edge.count(func(e model.Endpoint) bool { return e.Canary })
	if all := len(edge.latest.Endpoints); canaries != 1 || all != edgeSubsetSize+1 {
		t.Errorf("%d of %d endpoints are canaries", canaries, all)
	}
}
