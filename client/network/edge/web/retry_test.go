package web

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/waittest"
)

// eachProtocol runs a test against instances that speak HTTP/1.1, and again with h2c.
func eachProtocol(t *testing.T, test func(*testing.T, *edge)) {
	for name, protocol := range map[string]string{"http1": "", "h2c": api.RouteH2C} {
		t.Run(name, func(t *testing.T) {
			e := newEdge(t)
			e.setRoutes(to("web", api.Route{Host: "web.test", Protocol: protocol}))
			test(t, e)
		})
	}
}

func aborts(_ http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	panic(http.ErrAbortHandler)
}

func TestRefusedConnectionsAreRetriedWithAnyBody(t *testing.T) {
	eachProtocol(t, func(t *testing.T, e *edge) {
		alive := standby(newInstance(t, says("")).Endpoint)
		for _, size := range []int{1, maxBufferedBody, 1 << 20} {
			endpoints := []model.Endpoint{alive}
			for range 4 {
				l := listen(t)
				l.Close()
				endpoints = append(endpoints, endpointAt(l))
			}
			e.setService("web", endpoints...)
			body := strings.Repeat("x", size)
			equal(t, "body", e.post(body).body, body)
		}
	})
}

func TestOnlySafeRequestsAreReplayed(t *testing.T) {
	const key = "Idempotency-Key: 1"
	eachProtocol(t, func(t *testing.T, e *edge) {
		second := newInstance(t, says("second"))
		first := func(handler http.HandlerFunc) *edge {
			e.setService("web", newInstance(t, handler).Endpoint, standby(second.Endpoint))
			return e
		}
		equal(t, "GET", first(aborts).get("http://web.test").body, "second")
		equal(t, "POST with a key", first(aborts).post("!", key).body, "second!")
		equal(t, "POST", first(aborts).post("!").status, 502)
		equal(t, "large body", first(aborts).post(strings.Repeat("x", maxBufferedBody+1), key).status, 502)
		first(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(503) })
		equal(t, "error status", e.get("http://web.test").status, 503)

		i := newInstance(t, func(w http.ResponseWriter, r *http.Request) {
			w.(http.Flusher).Flush()
			hangs(w, r)
			aborts(w, r)
		})
		e.setService("web", i.Endpoint, standby(second.Endpoint))
		res, err := e.open("GET", "http://web.test", nil)
		check(t, err)
		i.kill()
		equal(t, "truncated response", replyOf(res, nil).body, io.ErrUnexpectedEOF.Error())
		equal(t, "replays", second.requests.Load(), 2)
	})
}

func TestReplaysAreLimited(t *testing.T) {
	e := newEdge(t)
	i := e.serve(aborts)
	equal(t, "status", e.get("http://web.test").status, 502)
	equal(t, "attempts", i.requests.Swap(0), 3)

	var replies []<-chan reply
	for range 300 {
		replies = append(replies, background(func() reply { return e.get("http://web.test") }))
	}
	for _, r := range replies {
		<-r
	}
	if n := i.requests.Load(); n > 750 {
		t.Errorf("300 requests caused %d attempts, but the budget allows about 500", n)
	}
}

func TestKilledInstanceExceedsTheRetryBudget(t *testing.T) {
	eachProtocol(t, func(t *testing.T, e *edge) {
		doomed := e.serve(func(w http.ResponseWriter, r *http.Request) {
			hangs(w, r)
			aborts(w, r)
		})
		var replies []<-chan reply
		for range 200 {
			replies = append(replies, background(func() reply { return e.get("http://web.test") }))
		}
		waittest.Until(t, "all requests are in flight", patience, func() bool { return doomed.requests.Load() >= 200 })
		e.setService("web", doomed.Endpoint, newInstance(t, says("survivor")).Endpoint)
		doomed.kill()
		for _, r := range replies {
			equal(t, "response", (<-r).body, "survivor")
		}
	})
}

func TestConnectionsAreReusedBriefly(t *testing.T) {
	eachProtocol(t, func(t *testing.T, e *edge) {
		i := e.serve(says(""))
		for range 50 {
			equal(t, "POST", e.post("!").body, "!")
			equal(t, "HEAD", replyOf(e.open("HEAD", "http://web.test", nil)).status, 200)
		}
		if n := i.accepted.Load(); n > 25 {
			t.Errorf("100 requests used %d connections", n)
		}
		waittest.Until(t, "idle connections are closed", patience, func() bool { return i.open.Load() == 0 })
	})
}

func TestExtraBytesNeverReachAnotherClient(t *testing.T) {
	e := newEdge(t)
	e.serve(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := w.(http.Hijacker).Hijack()
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 204 OK\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\npoison")
		io.Copy(io.Discard, conn)
	})
	for range 3 {
		equal(t, "status", e.post("!").status, 204)
	}
}

func TestRemovedInstanceFinishesItsRequests(t *testing.T) {
	eachProtocol(t, func(t *testing.T, e *edge) {
		proceed := make(chan struct{})
		old := e.serve(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == "POST" {
				<-proceed
			}
			says("old")(w, r)
		})
		slow := background(func() reply { return e.post("!") })
		waittest.Until(t, "the request arrives", patience, func() bool { return old.requests.Load() == 1 })
		equal(t, "before", e.get("http://web.test").body, "old")
		e.serve(says("new"))
		equal(t, "after", e.get("http://web.test").body, "new")
		waittest.Until(t, "only the busy connection is left", patience, func() bool { return old.open.Load() == 1 })
		close(proceed)
		equal(t, "in flight", (<-slow).body, "old!")
		waittest.Until(t, "no connection is left", patience, func() bool { return old.open.Load() == 0 })
	})
}

func TestRequestWaitsForAnInstance(t *testing.T) {
	e := newEdge(t)
	e.setService("web")
	c := e.dial().send("POST / HTTP/1.1\r\nHost: web.test\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n")
	equal(t, "status", c.reply().status, 100)
	c.send("!")
	equal(t, "another request", e.get("http://other.test").status, 404)
	e.serve(says("late"))
	equal(t, "response", c.reply().body, "late!")
}

func TestResponseTimeout(t *testing.T) {
	for _, protocol := range []string{"", api.RouteH2C} {
		e := newEdge(t)
		e.setRoutes(to("web", api.Route{Host: "web.test", Protocol: protocol, Timeout: time.Millisecond}))
		e.setService("web", endpointAt(listen(t)))
		equal(t, "status", e.get("http://web.test").status, 504)
	}
}

func TestRequestFollowsARenamedTask(t *testing.T) {
	for service, want := range map[string]int{"new.shop": 200, "new.blog": 503} {
		e := newEdge(t)
		e.setRoutes(to("old.shop", api.Route{Host: "web.test"}))
		c := e.dial().send("POST / HTTP/1.1\r\nHost: web.test\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n")
		equal(t, "status", c.reply().status, 100)
		e.setRoutes(to(service, api.Route{Host: "web.test"}))
		e.setService(service, endpointAt(newInstance(t, says("new")).server.Listener))
		gone := &model.Service{Name: "old.shop", Version: 1, Missing: true}
		e.config.Table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{gone}})
		equal(t, service, c.send("!").reply().status, want)
	}
}
