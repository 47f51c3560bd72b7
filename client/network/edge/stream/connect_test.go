package stream

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/network/edge/table"
	"cube/internal/lib/budget"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

type fixture struct {
	*Proxy
	t              *testing.T
	closeUnhealthy bool
	stopAccepting  func()
}

func newFixture(t *testing.T) *fixture {
	return &fixture{t: t, Proxy: New(Config{Table: table.New(true), Logger: hclog.NewNullLogger(),
		Budget: budget.New(budget.Config{Limit: 1 << 30})})}
}

func (f *fixture) setEndpoints(endpoints ...model.Endpoint) {
	f.config.Table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: "mqtt", Version: 1, Endpoints: endpoints,
		Ports: []api.ServicePort{{Label: "tcp", CloseUnhealthy: f.closeUnhealthy}, {Label: "udp", UDP: true}}}}})
}

func endpoint(address string) model.Endpoint {
	a := netip.MustParseAddrPort(address)
	return model.Endpoint{ID: api.ID(a.Port()), Address: a.Addr(), Ports: []uint16{a.Port(), a.Port()}}
}

func TestClientIsHeldForFiveSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.setEndpoints()
		connect := func(label string, want time.Duration, succeeds bool) {
			t.Helper()
			start := time.Now()
			_, err := f.connect(t.Context(), target{service: "mqtt", label: label},
				func(*table.Backend, api.ServicePort) error { return nil })
			if time.Since(start) != want || (err == nil) != succeeds {
				t.Errorf("got %v after %s", err, time.Since(start))
			}
		}
		connect("unknown", 0, false)
		connect("tcp", 5*time.Second, false)
		time.AfterFunc(3*time.Second, func() { f.setEndpoints(endpoint("127.0.0.1:1")) })
		connect("tcp", 3*time.Second, true)
	})
}
