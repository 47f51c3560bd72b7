package table

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// setWeb gives the service "web" these endpoints.
func setWeb(t *testing.T, table *Table, endpoints ...model.Endpoint) *Service {
	t.Helper()
	for i := range endpoints {
		endpoints[i].Address = netip.MustParseAddr("127.0.0.1")
		endpoints[i].Ports = []uint16{uint16(endpoints[i].ID)}
	}
	table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{
		{Name: "web", Version: 1, Ports: []api.ServicePort{{Label: "http"}}, Endpoints: endpoints}}})
	s, err := table.Lookup(t.Context(), "web")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// shares returns how many of 10,000 requests each instance receives.
func shares(s *Service, r Request) map[api.ID]int {
	r.Port = "http"
	counts := map[api.ID]int{}
	for range 10000 {
		if b := s.choose(&r); b != nil {
			counts[b.ID]++
			b.Release()
		}
	}
	return counts
}

func wantUsed(t *testing.T, s *Service, r Request, want ...api.ID) {
	t.Helper()
	if got := slices.Sorted(maps.Keys(shares(s, r))); !slices.Equal(got, want) {
		t.Errorf("requests went to %v, want %v", got, want)
	}
}

func TestPreferredInstances(t *testing.T) {
	s := setWeb(t, New(false), model.Endpoint{ID: 1}, model.Endpoint{ID: 2, Distance: model.SameDatacenter},
		model.Endpoint{ID: 3, Distance: model.OtherDatacenter},
		model.Endpoint{ID: 4, State: model.EndpointDisconnected},
		model.Endpoint{ID: 5, State: model.EndpointUnhealthy})
	all := s.backends["http"]
	wantUsed(t, s, Request{Local: true}, 1)
	wantUsed(t, s, Request{}, 1, 2)
	wantUsed(t, s, Request{Sticky: 3}, 3)
	wantUsed(t, s, Request{Sticky: 5}, 1, 2)
	wantUsed(t, s, Request{Tried: all[:2]}, 3)
	wantUsed(t, s, Request{Tried: all[:3]}, 4)
	wantUsed(t, s, Request{Tried: all[:4]})
}

func TestUnreadyInstanceIsUsedUnlessAnotherIsHealthy(t *testing.T) {
	table, unready := New(false), model.Endpoint{ID: 2, State: model.EndpointUnready}
	wantUsed(t, setWeb(t, table, unready), Request{}, 2)
	wantUsed(t, setWeb(t, table, model.Endpoint{ID: 1}, unready), Request{}, 1)
}

func TestFailOpenOnlyUsesFormerlyHealthyInstances(t *testing.T) {
	table := New(false)
	setWeb(t, table, model.Endpoint{ID: 1})
	s := setWeb(t, table, model.Endpoint{ID: 1, State: model.EndpointUnhealthy},
		model.Endpoint{ID: 2, State: model.EndpointUnhealthy})
	wantUsed(t, s, Request{}, 1)
}

func TestLargeServiceUsesEveryInstance(t *testing.T) {
	endpoints := make([]model.Endpoint, 200)
	for i := range endpoints {
		endpoints[i].ID = api.ID(i + 1)
	}
	if used := len(shares(setWeb(t, New(false), endpoints...), Request{})); used != 200 {
		t.Errorf("%d of 200 instances received requests", used)
	}
}

func TestEjectionDoubles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setWeb(t, New(false), model.Endpoint{ID: 1}, model.Endpoint{ID: 2})
		for _, seconds := range []time.Duration{1, 2, 4, 8, 16, 30, 30} {
			s.backends["http"][0].Eject()
			s.backends["http"][0].Eject()
			time.Sleep(seconds*time.Second - 1)
			wantUsed(t, s, Request{Sticky: 1}, 2)
			time.Sleep(time.Nanosecond)
			wantUsed(t, s, Request{}, 1, 2)
		}
	})
}

func TestSlowStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := New(false)
		setWeb(t, table, model.Endpoint{ID: 1})
		s := setWeb(t, table, model.Endpoint{ID: 1}, model.Endpoint{ID: 2})
		first := shares(s, Request{})[2]
		time.Sleep(model.SlowStart)
		if later := shares(s, Request{})[2]; first > 1000 || later < 4500 {
			t.Errorf("the new instance received %d and then %d of 10,000 requests", first, later)
		}
	})
}

func TestPickWaitsForAnInstance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := New(false)
		s := setWeb(t, table)
		time.AfterFunc(15*time.Second, func() { setWeb(t, table, model.Endpoint{ID: 1}) })
		for _, want := range []error{ErrNoInstance, nil} {
			_, err := s.Pick(t.Context(), Request{Port: "http", Deadline: time.Now().Add(10 * time.Second)})
			if !errors.Is(err, want) {
				t.Errorf("Pick: %v, want %v", err, want)
			}
		}
	})
}

func TestNamesOnlyExpireWhileServersAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := New(false)
		setWeb(t, table)
		time.Sleep(2 * followFor)
		if !table.Known("web") {
			t.Error("the name expired while the servers were away")
		}
		time.Sleep(2 * followFor)
		table.Apply(&rpc.RoutingUpdate{})
		if table.Known("web") {
			t.Error("an unused name is still followed")
		}
	})
}

func TestRandomNamesDoNotEvictServices(t *testing.T) {
	table := New(false)
	setWeb(t, table)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for i := range 2 * rpc.MaxFollowedNames {
		table.Lookup(ctx, fmt.Sprint("random-", i))
	}
	if sub, _ := table.Subscription(); len(sub.Names) != rpc.MaxFollowedNames || !table.Known("web") {
		t.Errorf("following %d names; web is known: %v", len(sub.Names), table.Known("web"))
	}
}

func TestNamespaceEvictsItsOwnNames(t *testing.T) {
	table := New(false)
	setWeb(t, table)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for i := range rpc.MaxFollowedNames + 5 {
		name := fmt.Sprint(i, ".web.web.blog.ns")
		table.Lookup(ctx, name)
		table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: name, Version: 1}}})
	}
	if !table.Known("web") {
		t.Error("a namespace lost its only name")
	}
}

func TestLoadWinsOverLocality(t *testing.T) {
	for distance, want := range map[model.Distance]int64{model.SameDatacenter: 190, model.OtherDatacenter: 185} {
		s := setWeb(t, New(false), model.Endpoint{ID: 1}, model.Endpoint{ID: 2, Distance: distance},
			model.Endpoint{ID: 3, Distance: distance, State: model.EndpointDisconnected})
		for range 400 {
			s.choose(&Request{Port: "http", Local: true})
		}
		if got := s.backends["http"][1].active.Load(); got < want || got > 200 {
			t.Errorf("the instance at distance %d has %d of 400 connections", distance, got)
		}
	}
}

func TestAddressOnlyLeadsToANameThatHasIt(t *testing.T) {
	table := New(false)
	first, second := netip.MustParseAddr("10.83.0.1"), netip.MustParseAddr("10.83.0.2")
	set := func(name string, address netip.Addr, want string) {
		t.Helper()
		table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: name, Version: 1, Address: address}}})
		if got := table.Name(first); got != want {
			t.Errorf("%s leads to %s, want %s", first, got, want)
		}
	}
	set("shop", first, "shop")
	set("db.shop", first, "shop")
	set("shop", second, "db.shop")
	set("db.shop", netip.Addr{}, "10.83.0.1")
	restarted := New(false)
	restarted.Apply(table.Contents())
	if got := restarted.Name(second); got != "shop" {
		t.Errorf("after a restart, %s leads to %s", second, got)
	}
}

func TestRarelyUsedNamesStayKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := New(false)
		table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: "db", Version: 1},
			{Name: "db.web", Version: 1, Missing: true}, {Name: "typo", Version: 1, Missing: true}}})
		for day, want := range [][]string{{"db", "db.web"}, nil} {
			<-time.After(25 * time.Hour)
			table.Apply(&rpc.RoutingUpdate{})
			if got := slices.Sorted(maps.Keys(table.services)); !slices.Equal(got, want) {
				t.Errorf("after day %d, the table has %q, want %q", day+1, got, want)
			}
		}
	})
}

func TestLostInstanceIsTheLastResortOfTasks(t *testing.T) {
	table, lost := New(false), model.Endpoint{ID: 1, State: model.EndpointLost}
	s := setWeb(t, table, lost)
	b := s.backends["http"][0]
	wantUsed(t, s, Request{Lost: true}, 1)
	wantUsed(t, s, Request{})
	wantUsed(t, setWeb(t, table, lost, model.Endpoint{ID: 2}), Request{Lost: true}, 2)
	wantUsed(t, setWeb(t, table, lost), Request{Lost: true}, 1)
	if b.RemovedOrLost().Err() == nil {
		t.Error("connections would not notice a dead machine")
	}
	setWeb(t, table)
	if b.Abandoned().Err() != nil {
		t.Error("the connections to an instance without data were cut")
	}
}
