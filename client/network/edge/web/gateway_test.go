package web

import (
	"net/http"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// withGateway protects web.test/admin with a gateway that belongs to the given job, and admits the cookie "alice".
func (e *edge) withGateway(job string, allow api.AllowList) (gateway *instance, routes []model.IngressRoute) {
	gateway = newInstance(e.t, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		if r.Header.Get("Cookie") == "alice" {
			w.Header().Set("X-User", "alice")
			w.Header().Set("X-Unlisted", "1")
			w.Header().Set("Set-Cookie", "renewed")
			return
		}
		for name, values := range r.Header {
			w.Header()["Asked-"+name] = values
		}
		http.Redirect(w, r, "/login?asked="+r.RequestURI, http.StatusFound)
	})
	e.config.Table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: "sso", Version: 1, Job: job,
		Ports:     []api.ServicePort{{Label: "http", At: 4180, Allow: allow}},
		Endpoints: []model.Endpoint{gateway.Endpoint}}}})
	routes = []model.IngressRoute{to("web", api.Route{Host: "web.test", Path: "/admin", Auth: "sso:4180/check",
		AuthHeaders: []string{"x-user", "X-Role"}}), to("web", api.Route{Host: "web.test"}),
		to("web", api.Route{Host: "open.test"})}
	for i := range routes {
		routes[i].Job = "shop:web"
	}
	routes[0].AuthService = "sso"
	e.setRoutes(routes...)
	return gateway, routes
}

func TestGatewayDecides(t *testing.T) {
	e := newEdge(t, trustLoopback)
	app := e.serve(says("hello"))
	e.withGateway("shop:sso", nil)
	r := e.get("http://web.test/admin/a?b", "Host: WEB.test.", "X-Forwarded-Host: open.test", "X-User: boss",
		"X-Forwarded-Uri: /public", "X-Forwarded-Method: OPTIONS", "X-Original-Method: OPTIONS")
	equal(t, "a stranger", r.Get("Location"), "/login?asked=/check")
	for name, want := range map[string]string{"X-Forwarded-Host": "web.test", "X-Forwarded-Uri": "/admin/a?b",
		"X-Forwarded-Method": "GET", "X-User": "", "X-Original-Method": ""} {
		equal(t, name, r.Get("Asked-"+name), want)
	}
	for _, path := range []string{"/ADMIN", "//admin", "/admin;x", "/x/../admin"} {
		e.get("http://web.test" + path)
	}
	equal(t, "requests from strangers", app.requests.Load(), 0)

	r = replyOf(e.open("POST", "http://web.test/admin", strings.NewReader(" body"), "Cookie: alice", "X-User: boss",
		"X-Role: admin", "Connection: X-User"))
	equal(t, "a member", r.body, "hello body")
	for name, want := range map[string]string{"Got-X-User": "alice", "Got-X-Role": "", "Got-X-Unlisted": "",
		"Set-Cookie": "renewed", "Cache-Control": "private"} {
		equal(t, name, strings.Join(r.Values(name), ","), want)
	}
	for _, name := range []string{"X-User", "X_User", "X.user", "Remote-User", "X-Forwarded-Email"} {
		equal(t, name+" on an open route", e.get("http://open.test", name+": boss").Get("Got-"+name), "")
	}
}

func TestGatewayFailsClosed(t *testing.T) {
	e := newEdge(t)
	e.serve(says("hello"))
	status := func() int { return e.get("http://web.test/admin", "Cookie: alice").status }
	for job, allow := range map[string]api.AllowList{"billing:db": nil, "shop:db": {"other"}} {
		gateway, _ := e.withGateway(job, allow)
		equal(t, job, status(), 503)
		equal(t, "connections to "+job, gateway.accepted.Load(), 0)
	}
	_, routes := e.withGateway("ops:sso", api.AllowList{"shop:*"})
	equal(t, "allowed", status(), 200)
	e.config.Table.Apply(&rpc.RoutingUpdate{Certificates: &rpc.CertificateSet{
		HTTPSOnly: map[string]bool{"web.test": true}}})
	equal(t, "while the host awaits its certificate", status(), 503)
	e.config.Table.Apply(&rpc.RoutingUpdate{Certificates: &rpc.CertificateSet{}})
	e.config.Table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: "sso", Version: 2, Missing: true}}})
	equal(t, "without the gateway", status(), 503)
	e.setRoutes(model.IngressRoute{Route: routes[0].Route, Stopped: true}, routes[1])
	equal(t, "stopped", status(), 503)
}

func TestGatewayAndInstanceSeeOnePath(t *testing.T) {
	e := newEdge(t)
	e.serve(says("hello"))
	_, routes := e.withGateway("shop:sso", nil)
	only := routes[0]
	only.Path = ""
	e.setRoutes(only)
	for _, path := range []string{"//public/admin", "/public/%252e%252e/admin", "/public/..%20/admin"} {
		equal(t, path, e.get("http://web.test"+path, "Cookie: alice").status, 400)
	}
	r := e.get("http://web.test/public", "Cookie: alice", "X-Original-Uri: /admin")
	equal(t, "a second path", r.body+r.Get("Got-X-Original-Uri"), "hello")
}
