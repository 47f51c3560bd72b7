package stream

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/client/network/edge/table"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

func TestInstanceReachesItselfBeforeItIsHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		own, sibling := endpoint("127.0.0.1:1"), endpoint("127.0.0.1:2")
		own.State = model.EndpointUnready
		set := func(name string, endpoints ...model.Endpoint) {
			slot := map[string]*int{"0.db.shop": new(0), "1.db.shop": new(1)}[name]
			f.config.Table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: name, Job: "shop", Task: "db",
				Slot: slot, Version: 1, Endpoints: endpoints, Ports: []api.ServicePort{{Label: "sql"}}}}})
		}
		set("db.shop")
		set("0.db.shop", own)
		set("1.db.shop")
		db, web := netip.MustParseAddr("172.17.0.2"), netip.MustParseAddr("172.17.0.3")
		reaches := func(caller netip.Addr, name string, want api.ID) {
			t.Helper()
			var got api.ID
			_, err := f.connect(t.Context(), target{service: name, label: "sql", caller: caller},
				func(b *table.Backend, _ api.ServicePort) error { got = b.ID; return nil })
			if got != want {
				t.Errorf("%s reaches instance %d under %s, want %d: %v", caller, got, name, want, err)
			}
		}
		// The program connects before the agent has reported its container.
		time.AfterFunc(time.Second, func() { f.SetCallers(map[netip.Addr]string{db: "0.db.shop", web: "0.web.shop"}) })
		reaches(db, "db.shop", own.ID)
		reaches(web, "db.shop", 0)
		reaches(db, "1.db.shop", 0)
		set("db.shop", sibling)
		reaches(db, "db.shop", sibling.ID)
	})
}
