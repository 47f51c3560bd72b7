package table

import (
	"testing"
	"testing/synctest"
	"time"

	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

func TestRequestsAreWeightedByTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := func() *Table {
			table := New(true)
			table.Apply(&rpc.RoutingUpdate{Ingress: &model.Ingress{Routes: []model.IngressRoute{{Service: "web"}}}})
			return table
		}
		table := start()
		b := &Backend{service: table.services["web"]}
		last := table.RequestTotals([]string{"web"})["web"]
		wantAverage := func(what string, want float64) {
			t.Helper()
			totals := table.RequestTotals([]string{"web", "unknown"})
			if got, ok := totals["web"].AverageSince(last); !ok || got != want || len(totals) != 1 {
				t.Errorf("%s: average %v (%t) in %v, want %v", what, got, ok, totals, want)
			}
			last = totals["web"]
		}

		for range 100 {
			b.BeginRequest()
		}
		time.Sleep(time.Second)
		for range 98 {
			b.EndRequest()
		}
		time.Sleep(9 * time.Second)
		wantAverage("a burst between two readings", 11.8)
		time.Sleep(time.Hour)
		wantAverage("requests that hang", 2)
		b.EndRequest()
		b.EndRequest()
		time.Sleep(time.Second)
		wantAverage("idle", 0)

		restarted := start()
		restarted.RequestTotals([]string{"web"})
		time.Sleep(2 * time.Hour)
		if total := restarted.RequestTotals([]string{"web"})["web"]; total.Counter == last.Counter {
			t.Error("a new table's counter can't be told apart from the old one")
		}
	})
}
