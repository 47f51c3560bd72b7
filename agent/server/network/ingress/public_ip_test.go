package ingress

import (
	"net/netip"
	"testing"

	"cube/api"
)

func TestPublicIPURL(t *testing.T) {
	at := func(ip, status string, port int) edgeAddress {
		edge := &api.EdgeView{Status: status, EdgeInfo: api.EdgeInfo{HTTPPort: port}}
		return edgeAddress{edge, netip.MustParseAddr(ip)}
	}
	private := at("10.0.0.1", api.EdgeReady, 8080)
	public := at("203.0.113.7", api.EdgeUpdating, 80)
	public6 := at("2001:db8::7", api.EdgeReady, 80)
	silent := at("203.0.113.8", api.EdgeDisconnected, 80)
	for want, addresses := range map[string][]edgeAddress{
		"":                          nil,
		"http://203.0.113.7/shop":   {private, public6, public},
		"http://[2001:db8::7]/shop": {private, public6},
		"http://10.0.0.1:8080/shop": {silent, private},
	} {
		if got := publicIPURL(&api.Route{Host: api.PublicIPHost, Path: "/shop"}, addresses); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
