package stream

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/client/network/edge/shortage"
)

func TestAFloodOnlyEvictsItsOwnFlows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flows := newFlowTable(1000, newFixture(t).config)
		add := func(namespace api.Root, client, datagrams int) {
			t.Helper()
			evicted, err := flows.add(&flow{datagrams: datagrams, usedAt: time.Now(),
				owner: flowOwner{namespace, netip.AddrFrom4([4]byte{10, 0, 0, byte(client)})}})
			wrong := func(f *flow) bool { return f.owner.namespace != namespace || f.datagrams != 1 }
			if err != nil || slices.ContainsFunc(evicted, wrong) || flows.total > flows.max {
				t.Fatalf("%s evicted %v, with %d flows: %v", namespace, evicted, flows.total, err)
			}
			time.Sleep(time.Millisecond)
		}
		add("shop", 0, 1)
		add("default", 0, 9) // a session
		add("default", 0, 0) // waits for an instance
		for i := range 2000 {
			add("default", i, 1)
		}
		for i := range 2000 {
			add("blog", i, 1)
			add("default", i, 1)
		}
		if n := len(flows.byOwner[flowOwner{namespace: "blog"}]); n < 400 {
			t.Errorf("the later namespace only has %d flows", n)
		}
		for _, want := range [][]shortage.Kind{{shortage.Flows}, nil} {
			if got := flows.config.Table.Shortages.Recent(); !slices.Equal(got, want) {
				t.Errorf("reported %v, want %v", got, want)
			}
			time.Sleep(5 * time.Minute)
		}
	})
}
