package routing

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

func TestNames(t *testing.T) {
	s := newServer(t, 1)
	p := port("http", 80)
	s.submit("web", task("db", 2, p), task("web", 1, p), task("worker", 1))
	s.submit("one", task("api", 1, p), task("worker", 1))
	s.submit("two", task("a", 1, p), task("b", 1, p))
	s.submit("shop:web", task("db", 1, p))
	s.submit("shop:cart", task("cart", 1, p))
	for name, want := range map[string]string{
		"web": "web web", "db.web": "web db", "1.db.web": "web db", "one": "one api", "web.default.ns": "web web",
		"web.shop.ns": "shop:web db", "0.db.web.shop.ns": "shop:web db", "0.web": "web web", "0.one": "one api",

		"two": "", "worker.web": "", "db": "", "2.db.web": "", "01.db.web": "", "-1.db.web": "", "x.0.db.web": "",
		"cart": "", "cart.shop": "", "shop:cart": "", "one.shop.ns": "", "shop.ns": "", "ns": "", "": "", ".web": "",
		"x.0.db.web.shop.ns": "", "0.two": "", "1.one": "", "0.0.one": "",
	} {
		service := s.follow(0, name).service()
		if got := strings.TrimSpace(service.Job + " " + service.Task); got != want || service.Missing != (want == "") {
			t.Errorf("%q leads to %+v, want %q", name, service, want)
		}
	}
}

func TestSlotName(t *testing.T) {
	s := newServer(t, 1)
	s.submit("web", task("web", 100, port("http", 80)))
	ids := s.start(0, 100, 1)
	if got := s.follow(0, "77.web.web").service().Endpoints; len(got) != 1 || got[0].ID != ids[77] {
		t.Errorf("got %+v", got)
	}
}

func TestOnlySlotNamesLeadToUnreadyInstances(t *testing.T) {
	s := newServer(t, 2)
	s.submit("web", task("web", 100, port("http", 80)))
	ids := s.start(0, 100, 1)
	slot, all := s.follow(0, "0.web.web"), s.follow(1, "web")
	for _, health := range []api.HealthStatus{api.HealthUnhealthy, api.HealthUnknown} {
		s.report(health, ids[:100-subsetSize]...)
		if got := slot.service().Endpoints; len(got) != 1 || got[0].State != model.EndpointUnready {
			t.Errorf("%v: the slot has %+v", health, got)
		}
		if n := all.count(func(e model.Endpoint) bool { return e.State == model.EndpointUnready }); n != 0 {
			t.Errorf("%v: the task has %d unready endpoints", health, n)
		}
	}
	if n := len(all.service().Endpoints); n != subsetSize {
		t.Errorf("starting instances have reduced the subset to %d", n)
	}
	s.reportPhase(api.PhaseFailed, api.HealthUnknown, ids[0])
	if len(slot.service().Endpoints) != 0 {
		t.Errorf("the slot still has %+v", slot.latest.Endpoints)
	}
}

// Each case lists the service's ports with the host ports of an old and a new instance, in the order of their creation.
func TestPortsDuringDeployment(t *testing.T) {
	type ports []api.Port
	for name, c := range map[string]struct {
		old, next ports
		want      string
	}{
		"renamed":    {ports{port("a", 80), port("b", 90)}, ports{port("b", 90), port("c", 80)}, "b:90 2 3, c:80 1 4"},
		"renumbered": {ports{port("a", 80)}, ports{port("a", 81)}, "a:81 1 2, a/1:80 1 2"},
		"replaced":   {ports{port("a", 80)}, ports{port("b", 81)}, "b:81 1 2, a/1:80 1 0"},
		"added":      {ports{port("b", 80)}, ports{port("a", 90), port("b", 80)}, "a:90 0 2, b:80 1 3"},
		"removed":    {ports{port("a", 80), port("b", 90)}, ports{port("b", 90)}, "b:90 2 3, a/1:80 1 0"},
	} {
		s := newServer(t, 1)
		s.submit("web", task("web", 2, c.old...))
		old := s.start(0, 1, 1)
		node := s.follow(0, "web")
		node.service()
		s.submit("web", task("web", 2, c.next...))
		s.start(1, 2, 1)
		var got []string
		for i, p := range node.service().Ports {
			e := node.latest.Endpoints
			got = append(got, fmt.Sprintf("%s:%d %d %d", p.Label, p.At, e[0].Ports[i]%100, e[1].Ports[i]%100))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		s.reportPhase(api.PhaseFailed, api.HealthUnknown, old...)
		if len(node.service().Ports) != len(c.next) {
			t.Errorf("%s: the ports after the deployment are %v", name, node.latest.Ports)
		}
	}
}

func TestFollowAnAddress(t *testing.T) {
	// Addresses are derived from names, so another server can tell which one the slot will get.
	other := newServer(t, 1)
	other.submit("web", task("web", 2, port("http", 80)))
	address := other.follow(0, "1.web").service().Address

	s := newServer(t, 2)
	c := s.follow(1, address.String())
	if !c.service().Missing {
		t.Fatalf("%s leads to %+v before the job exists", address, c.latest)
	}
	s.submit("web", task("web", 2, port("http", 80)))
	s.start(0, 2, 2)
	if got := c.service(); got.FullName() != "1.web.web" || got.Address != address || len(got.Endpoints) != 1 {
		t.Fatalf("%s leads to %+v", address, got)
	}
	for _, count := range []int{1, 2} {
		s.apply(&fsm.ScaleJob{Name: "web", Count: count})
		if got := c.service(); got.Missing != (count == 1) {
			t.Errorf("with %d instances, %s leads to %+v", count, address, got)
		}
	}
}
