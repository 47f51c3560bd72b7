package fsm

import (
	"fmt"
	"testing"

	"cube/api"
	"cube/internal/test/tier"
)

func TestRepeatedRequestIsAppliedOnce(t *testing.T) {
	c := newCluster(t)
	body := func(n int) Body { return &RegisterJobs{Jobs: []*api.Job{testJob("web", api.JobService, n)}} }
	first := c.request("r1", body(1))
	c.request("", body(2))
	again := c.request("r1", body(1))
	equal(t, "replayed", again.Replayed, true)
	equal(t, "first result", fmt.Sprint(again.Registered, again.Index), fmt.Sprint(first.Registered, first.Index))
	equal(t, "count", c.m.Snapshot().Job("web").Tasks[0].Count, 2)
	equal(t, "other body", api.CodeOf(c.request("r1", body(3)).Err), api.CodeConflict)
	equal(t, "other kind", api.CodeOf(c.request("r1", &StopJob{Name: "web"}).Err), api.CodeConflict)
	equal(t, "long", api.CodeOf(c.request(string(make([]byte, 65)), body(3)).Err), api.CodeInvalid)

	equal(t, "refused", api.CodeOf(c.request("r2", &StopJob{Name: "late"}).Err), api.CodeNotFound)
	c.register(testJob("late", api.JobService, 1))
	if r := c.request("r2", &StopJob{Name: "late"}); r.Err != nil || r.Replayed {
		t.Fatalf("a refusal was remembered: %+v", r)
	}
}

func TestOldRequestsAreDropped(t *testing.T) {
	tier.Slow(t)
	m := New()
	apply := func(i uint64, id string) Result {
		return m.Apply(i, &Command{RequestID: id, Body: &SetEligibility{Node: "n1"}})
	}
	m.Apply(1, &Command{Body: &RegisterNode{Node: testNode("n1"), Ready: true}})
	for i := range uint64(rememberedRequests + 1) {
		apply(i+2, fmt.Sprint(i))
	}
	equal(t, "the oldest", apply(rememberedRequests+3, "0").Replayed, false)
	equal(t, "the newest", apply(rememberedRequests+4, fmt.Sprint(rememberedRequests)).Replayed, true)
	equal(t, "remembered", m.Snapshot().requests.rows.Len(), rememberedRequests)
}
