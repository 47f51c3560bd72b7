package web

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/model"
)

func openRoute(pattern string) model.IngressRoute { return to("web", api.NewRoute(pattern)) }

// closedRoute returns a route that refuses the tests' requests with status 403.
func closedRoute(pattern string) model.IngressRoute {
	r := openRoute(pattern)
	r.From = []string{"10.0.0.0/8"}
	return r
}

func (e *edge) expectStatuses(targets map[int]string) {
	e.t.Helper()
	for status, list := range targets {
		for target := range strings.FieldsSeq(list) {
			equal(e.t, target, e.getRaw(target).status, status)
		}
	}
}

func TestAnAmbiguousPathGetsAReason(t *testing.T) {
	e := newEdge(t)
	e.serve(says(""))
	e.setRoutes(openRoute("web.test"), closedRoute("web.test/admin"))
	if r := e.getRaw("/files/a%2520b"); r.status != 400 || !strings.Contains(r.body, "encoded twice") {
		t.Errorf("got %d %q", r.status, r.body)
	}
}

func TestOrdinaryRequestsPassARestrictedNeighbor(t *testing.T) {
	e := newEdge(t)
	e.serve(says(""))
	e.setRoutes(openRoute("web.test"), closedRoute("web.test/admin"), closedRoute("web.test/api/staff"))
	for target := range strings.FieldsSeq(`/ /administrator /admin.css /admin-guide /ad /x/admin /api /api/ /api/users
		/%C3%BCber%20uns /a%20b /%E6%97%A5%E6%9C%AC /%F0%9F%91%A9%E2%80%8D%F0%9F%92%BB /a%2Fb;c /100%25 /c++ /-/x /~ada
		/@scope%2Fname /.well-known/x /wiki/C%23_(language) /wiki/Why%3F /diff/a..b /Wait... /web/https://a.test/b
		/index.php /index.php/apps/files /?next=/admin/../%2500`) {
		equal(t, "target", e.getRaw(target).Get("Got-Target"), target)
	}
	for _, name := range []string{"X-Api-Key", "Authorization", "Referer", "Hx-Current-Url", "Next-Url"} {
		equal(t, name, e.get("http://web.test", name+": /admin").Get("Got-"+name), "/admin")
	}
	e.serve(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		io.Copy(conn, conn)
	})
	c := e.dial().send(getHead + "Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	equal(t, "WebSocket", c.reply().status, 101)
	equal(t, "echo", c.send("ping\n").line(), "ping\n")
}

func TestRestrictedPathCannotBeEvaded(t *testing.T) {
	e := newEdge(t)
	e.serve(says(""))
	stripped := openRoute("web.test/cut")
	stripped.Strip = true
	e.setRoutes(openRoute("web.test"), openRoute("web.test/admin/open"), openRoute("web.test/blog"), stripped,
		closedRoute("web.test/admin"), closedRoute("web.test/api/staff"))
	e.expectStatuses(map[int]string{
		200: `/admin/open/x /cut/x /blog/admin`,
		403: `/admin /%61dmin /admin/OPEN http://WEB.test.:80/admin`,
		400: `/ADMIN /admin;x /;x/admin /;%2Fx/admin /admin%2Fx /admin%2Fopen| /\admin /admin%5Cx /%2561dmin/%25zz
			/admin. /admin%20 /admin%00 /admin#x /admin%3F /adm%C4%B1n /admin%A0 /x/../admin /x/..;/admin
			/admin/open/%252e%252e/x //admin/x //x/admin //blog/admin /ad%09min /x/.%09./admin /x/%C0%AE%C0%AE/admin
			/%EF%BD%81dmin /%C3%A1dmin /ad%C2%ADmin /x/%25u002e./admin /static../admin /api//staff /api;x/staff
			/admin/%6Fpen /cut/admin /cut//x/admin /index.php/admin /api/index.php/staff /x.php/index.php/admin`,
	})
}

func TestOpenPathOnARestrictedHost(t *testing.T) {
	e := newEdge(t)
	e.serve(says(""))
	e.setRoutes(closedRoute("web.test"), openRoute("web.test/open"), openRoute("*.test"))
	e.expectStatuses(map[int]string{200: `/open /open/a%20b /open/hook.php`, 403: `/ /OPEN /open;x`,
		400: `//open/x /%6Fpen /open/%252e%252e /open/index.php/x`})
	for host, want := range map[string]int{"a_b.test": 200, "WEB.test.:": 403, "%77eb.test": 404, "web:.test:80": 404} {
		equal(t, host, e.dial().send("GET / HTTP/1.1\r\nHost: "+host+"\r\n\r\n").reply().status, want)
	}
}

func TestOnlyRestrictedNeighborsChangeRequests(t *testing.T) {
	e := newEdge(t, trustLoopback)
	e.serve(says(""))
	e.setRoutes(openRoute("web.test"), closedRoute("web.test/admin"), openRoute("open.test"),
		to("web", api.Route{Host: "limited.test", RateLimit: "1000/s"}))
	for host, asSent := range map[string]bool{"web.test": false, "open.test": true, "limited.test": true} {
		equal(t, host, e.get("http://"+host+"//x/%2500").Get("Got-Target") == "//x/%2500", asSent)
		for name := range strings.FieldsSeq(`SCRIPT_NAME path.info X-Original-URL X-Forwarded-Prefix X-Script-Name
			X-Forwarded-Host X-Forwarded-Port`) {
			r := e.get("http://"+host, name+": /forged")
			equal(t, "status", r.status, 200)
			equal(t, host+" gets "+name, strings.Contains(fmt.Sprint(r.Header), "forged"), asSent)
		}
	}
}

func TestStoppedRouteStaysRestricted(t *testing.T) {
	for _, open := range []string{"web.test", "*.test"} {
		e := newEdge(t)
		e.serve(says(""))
		e.setRoutes(openRoute(open), model.IngressRoute{Stopped: true, Route: api.NewRoute("web.test/blog")},
			model.IngressRoute{Stopped: true, Route: closedRoute("web.test/staff").Route},
			model.IngressRoute{Stopped: true,
				Route: api.Route{Host: "web.test", Path: "/admin", Password: api.SecretPlaceholder("site")}})
		e.expectStatuses(map[int]string{200: "/ /blog", 503: "/admin /admin/x", 403: "/staff", 400: "/ADMIN //x/admin"})
	}
}

func TestAnExceptionDoesNotOpenItsParent(t *testing.T) {
	e := newEdge(t)
	e.serve(says(""))
	hook, limited := openRoute("web.test/admin/hook"), openRoute("web.test/admin/blog")
	hook.Strip = true
	limited.RateLimit = "100/s"
	e.setRoutes(closedRoute("web.test/admin"), hook, limited)
	e.expectStatuses(map[int]string{
		200: `/admin/hook/x /admin/blog/x`,
		400: `/admin/hook/admin /admin/blog/index.php/admin`,
	})
}
