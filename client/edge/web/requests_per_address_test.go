package web

import (
	"testing"

	"cube/api"
)

func TestOneNamespaceCannotOccupyAllRequests(t *testing.T) {
	e := newEdge(t, trustLoopback, func(p *Proxy) { p.clients.limit = func() int { return 10 } })
	e.setRoutes(to("web.blog.ns", api.Route{Host: "web.test"}), to("web.shop.ns", api.Route{Host: "shop.test"}))
	e.setService("web.blog.ns", newInstance(t, echoesUpgraded).Endpoint)
	e.setService("web.shop.ns", newInstance(t, says("shop")).Endpoint)
	for range 8 {
		e.upgrade()
	}
	equal(t, "over the share", e.get("http://web.test").status, 503)
	equal(t, "another namespace", e.get("http://shop.test").status, 200)
}
