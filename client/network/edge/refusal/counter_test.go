package refusal

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/internal/model"
)

func TestScanIsBoundedAndRepeatsAreBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Counter
		add := func(job string, port uint16) {
			c.Add(api.SlotName{Job: job}, model.RefusedTarget{Kind: api.RefusedPort, Name: "db", Port: port}, 1)
		}
		for port := range uint16(1000) {
			add("scanner", port)
		}
		add("web", 1)
		start := time.Now()
		if got := c.Await(t.Context()); len(got) != maxTargets+1 || time.Since(start) != 0 {
			t.Fatalf("got %v after %s", got, time.Since(start))
		}
		add("scanner", 2000)
		add("web", 1)
		add("web", 1)
		if got := c.Await(t.Context()); len(got) != 1 || got[0].Count != 2 || got[0].Age != repeatInterval {
			t.Fatalf("got %v", got)
		}
	})
}

func TestOnlyNamesThatProgramsAskForAreCounted(t *testing.T) {
	// Z stands for the zone, and a plus sign marks a query that succeeds.
	for _, c := range []struct{ job, queries, want string }{
		{"web", "db.web.Z +db.Z", ""},
		{"web", "nas.web.Z nas.Z +nas.lan", ""},
		{"web", "nas.web.Z nas.Z +nas", ""},
		{"web", "example.com example.com.web.Z example.com.Z example.com.lan", ""},
		{"web", "dbb.web.Z dbb.Z dbb.lan dbb", "dbb"},
		{"web", "dbb.Z dbb.Z.web.Z dbb.Z.Z", "dbb"},
		{"web", "dbb.web.Z", "dbb.web"},
		{"web", `a\027b`, ""},
		{"shop:web", "nas.shop.ns.Z nas.web.shop.ns.Z", ""},
		{"shop:web", "db.shop.Z", "db.shop"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &Lookups{Counter: &Counter{}, NamesOf: func(netip.Addr) string { return c.job },
				Caller: func(netip.Addr) (api.SlotName, bool) { return api.SlotName{Job: c.job}, true }}
			for query := range strings.FieldsSeq(strings.ReplaceAll(c.queries, "Z", api.Zone)) {
				name, found := strings.CutPrefix(query, "+")
				l.Asked(netip.Addr{}, name)
				if !found {
					l.Failed(netip.Addr{}, name)
				}
			}
			time.Sleep(2 * nextQueryWait)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			got := ""
			for _, r := range l.Counter.Await(ctx) {
				got += r.Name
			}
			if got != c.want {
				t.Errorf("%s: got %q, want %q", c.queries, got, c.want)
			}
		})
	}
}
