package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/tier"
)

func TestMatching(t *testing.T) {
	e := newEdge(t)
	e.setRoutes(
		to("web", api.Route{Host: "web.test"}),
		to("shop", api.Route{Host: "web.test", Path: "/shop", Strip: true}),
		to("admin", api.Route{Host: "web.test", Path: "/shop/admin"}),
		to("any", api.Route{Host: "*.test"}),
		to("", api.Route{Host: "old.test", Path: "/a", Redirect: "https://new.test/"}),
	)
	for _, name := range []string{"web", "shop", "admin", "any"} {
		e.setService(name, newInstance(t, says(name)).Endpoint)
	}
	for _, c := range []struct{ host, target, want string }{
		{"web.test", "/", "web /"},
		{"WEB.Test.:8080", "/x?a=1;b=%zz", "web /x?a=1;b=%zz"},
		{"other.test", "http://web.test", "web /"},
		{"web.test", "/shop", "shop / /shop"},
		{"web.test", "/sh%6fp/a%2Fb//c?q", "shop /a%2Fb//c?q /shop"},
		{"web.test", "/shopping", "web /shopping"},
		{"web.test", "/Shop", "web /Shop"},
		{"web.test", "/shop/admin/x", "admin /shop/admin/x"},
		{"web.test", "//shop//admin", "admin //shop//admin"},
		{"web.test", "/a..b/.c", "web /a..b/.c"},
		{"web.test", "/shop%2Fadmin", "400"},
		{"web.test", "/shop%2Fx", "400"},
		{"web.test", "/shop/../x", "400"},
		{"web.test", "/./shop", "400"},
		{"web.test", "/shop/%2e%2E%2fx", "400"},
		{"web.test", "/shop/..;/x", "400"},
		{"web.test", `/shop/..\x`, "400"},
		{"web.test", "http:shop", "400"},
		{"other.test", "/shop", "any /shop"},
		{"a.b.test", "/", "404"},
		{"test", "/", "404"},
		{"[::1]", "/", "404"},
		{"web.test:.evil.example", "/", "404"},
		{"old.test", "/a", "308 https://new.test/"},
		{"old.test", "/a/b%20c?d", "308 https://new.test/b%20c?d"},
		{"old.test", "/b", "any /b"},
	} {
		r := e.dial().send("GET " + c.target + " HTTP/1.1\r\nHost: " + c.host + "\r\n\r\n").reply()
		got := fmt.Sprintln(r.status, r.Get("Location"))
		if r.status == http.StatusOK {
			got = fmt.Sprintln(r.body, r.Get("Got-Target"), r.Get("Got-X-Forwarded-Prefix"))
		}
		equal(t, c.host+" "+c.target, strings.TrimSpace(got), c.want)
	}
}

func TestPublicIPServesAddressesOnly(t *testing.T) {
	e := newEdge(t)
	e.setRoutes(
		to("web", api.Route{Host: api.PublicIPHost}),
		to("web", api.Route{Host: api.PublicIPHost, Path: "/admin", From: []string{"192.0.2.0/24"}}),
	)
	e.serve(says("web"))
	for _, c := range []struct {
		host, path string
		want       int
	}{
		{"203.0.113.7", "/", 200},
		{"203.0.113.7:8080", "/", 200},
		{"[2001:db8::7]", "/", 200},
		{"[2001:db8::7]:8080", "/", 200},
		{"203.0.113.7", "/admin", 403},
		{"203.0.113.7", "/Admin", 400},
		{"public-ip", "/", 404},
		{"web.test", "/", 404},
		{"203.0.113.7.evil.test", "/", 404},
		{"203.0.113", "/", 404},
		{"[fe80::1%25evil.test]", "/", 404},
	} {
		r := e.dial().send("GET " + c.path + " HTTP/1.1\r\nHost: " + c.host + "\r\n\r\n").reply()
		equal(t, c.host+c.path, r.status, c.want)
		if r.status == http.StatusOK {
			equal(t, "the app's host", r.Get("Got-Host"), c.host)
		}
	}
}

func TestHeaderRules(t *testing.T) {
	e := newEdge(t)
	e.setRoutes(to("web", api.Route{Host: "web.test",
		Headers:        map[string]string{"x-frame-options": "DENY", "content-type": ""},
		RequestHeaders: map[string]string{"x-tier": "public", "Authorization": "", "host": "inside"}}))
	e.serve(says("<html>"))
	r := e.get("http://web.test", "X-Tier: admin", "Authorization: secret", "Connection: X-Tier")
	for name, want := range map[string]string{"X-Frame-Options": "DENY", "Content-Type": "", "Got-X-Tier": "public",
		"Got-Authorization": "", "Got-Host": "inside", "Got-X-Forwarded-Host": "web.test"} {
		equal(t, name, r.Get(name), want)
	}
}

func TestReadiness(t *testing.T) {
	e := newEdge(t)
	status := func() int { return e.get("http://192.0.2.1" + ReadyPath).status }
	e.SetReady(false)
	equal(t, "not ready", status(), 503)
	e.SetReady(true)
	equal(t, "ready", status(), 200)
	e.config.Table.Apply(&rpc.RoutingUpdate{Ingress: &model.Ingress{Draining: true}})
	equal(t, "draining", status(), 503)
}

func TestCanaryShare(t *testing.T) {
	tier.Slow(t)
	e := newEdge(t)
	e.setRoutes(to("web", api.Route{Host: "web.test", Canary: new(5.0)}))
	nothing := func(http.ResponseWriter, *http.Request) {}
	stable, canary := newInstance(t, nothing), newInstance(t, nothing)
	canary.Canary = true
	e.setService("web", stable.Endpoint, canary.Endpoint)
	for range 20_000 {
		equal(t, "status", e.get("http://web.test").status, 200)
	}
	if n := canary.requests.Swap(0); n < 800 || n > 1200 { // 6.5 standard deviations
		t.Errorf("the canary got %d of 20,000 requests, want 4 to 6 percent", n)
	}
	e.setService("web", stable.Endpoint)
	for range 500 {
		e.get("http://web.test")
	}
	equal(t, "requests after the revert", canary.requests.Load(), 0)
}

func TestStickyCookie(t *testing.T) {
	instances := map[string]*instance{"a": newInstance(t, says("a")), "b": newInstance(t, says("b"))}
	edges := []*edge{newEdge(t), newEdge(t)}
	for _, e := range edges {
		e.setRoutes(to("web", api.Route{Host: "web.test", Sticky: true}))
		e.setService("web", instances["a"].Endpoint, instances["b"].Endpoint)
	}
	first := edges[0].get("http://web.test")
	cookie, _, _ := strings.Cut(first.Get("Set-Cookie"), ";")
	for i := range 50 {
		r := edges[i%2].get("http://web.test", "Cookie: "+cookie)
		equal(t, "instance", r.body, first.body)
		equal(t, "new cookie", r.Get("Set-Cookie"), "")
	}

	// Only the second edge learns that the instance was replaced.
	edges[1].setService("web", newInstance(t, says("c")).Endpoint)
	instances[first.body].kill()
	for _, e := range edges {
		r := e.get("http://web.test", "Cookie: "+cookie)
		equal(t, "status", r.status, 200)
		if next := r.Get("Set-Cookie"); next == "" || strings.HasPrefix(next, cookie) {
			t.Errorf("got cookie %q, want a new one", next)
		}
	}
}

func TestAllInstancesUnhealthy(t *testing.T) {
	e := newEdge(t)
	once, never := e.serve(says("was healthy")), newInstance(t, says("was never healthy"))
	once.State = model.EndpointUnhealthy
	never.State = model.EndpointUnhealthy
	e.setService("web", once.Endpoint, never.Endpoint)
	for range 30 {
		equal(t, "instance", e.post("!").body, "was healthy!")
	}
}
