package cubetest

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/client/network/edge/table"
)

// visitors call the releaser's site, and compare what they get with what Cube shows.
type visitors struct {
	*releaser
	edge   *nodeTable // on the first machine
	asleep atomic.Bool
}

func (v *visitors) arrive() (leave func()) {
	server, edge := v.Up(), v.Clients[0].Name
	var excusedAt time.Time // Nobody visits until the edge has its first table, which a fault can delay.
	visits := 0
	return v.edge.visit("/", time.Second, func(b *table.Backend) api.RequestOutcome {
		got := v.answer(b)
		if !got.Failed() || excusedAt.IsZero() {
			excusedAt = time.Now()
			return got
		}
		visits++
		if visits%3 == 0 {
			switch status := statusOfShop(server, edge); status {
			case "":
				excusedAt = time.Now()
			case api.JobRunning, api.JobStarting, api.JobUpdating:
				if d := time.Since(excusedAt); d > time.Minute {
					v.fail("shop has served nobody for %s, but is shown as %s", d, status)
				}
			}
		}
		return got
	})
}

func (v *visitors) answer(b *table.Backend) api.RequestOutcome {
	serves := func(s started) bool {
		return s.Key.Allocation == b.ID && s.Key.Part == "" && s.build.flaw != servesNothing
	}
	switch {
	case v.asleep.Load():
		return ""
	case b == nil:
		return api.OutcomeNoInstance
	case slices.ContainsFunc(v.registry.running("web"), serves):
		return api.OutcomeServed
	}
	return api.OutcomeError
}

// statusOfShop returns "" if Cube has no leader, or says that it can't hear the edge.
func statusOfShop(server api.Cluster, edge string) string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	j, _, err := server.Job(ctx, "shop", api.Query{})
	ready := func(e api.EdgeView) bool { return e.Name == edge && e.Status == api.EdgeReady }
	if err != nil || len(j.Routes) == 0 || !slices.ContainsFunc(j.Routes[0].Edges, ready) {
		return ""
	}
	return j.Summary.Status
}

// shipAtNight deploys a version that serves nothing while nobody visits, so that its rollout succeeds.
func (v *visitors) shipAtNight() {
	v.asleep.Store(true)
	v.push("app:latest", servesNothing)
	v.run("")
	v.tell("the visitors return")
	v.asleep.Store(false)
	v.pause(70)
	v.checkAnnounced(v.brokenJobs)
}
