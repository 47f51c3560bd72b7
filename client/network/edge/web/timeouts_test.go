package web

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/net/http2"

	"cube/internal/test/memnet"
)

// inVirtualTime runs a test against an edge whose service has no instances.
func inVirtualTime(t *testing.T, test func(*testing.T, *edge), options ...func(*Proxy)) {
	memnet.Bubble(t, func(t *testing.T) {
		network := memnet.New(1)
		t.Cleanup(network.Close)
		plain, err := network.Host("10.0.0.1").Listen("10.0.0.1:80")
		check(t, err)
		secure, err := network.Host("10.0.0.1").Listen("10.0.0.1:443")
		check(t, err)
		e := newEdgeOn(t, plain, secure, options...)
		e.transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return network.Host("10.0.0.2").Dial(ctx, "10.0.0.1:80")
		}
		e.setService("web")
		test(t, e)
	})
}

func secondsSince(t time.Time) int { return int(time.Since(t).Round(time.Second).Seconds()) }

func TestSlowloris(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, e *edge) {
		var lifetimes []<-chan int
		for range 5000 {
			c := e.dial().send(getHead)
			synctest.Wait() // The listen backlog is short.
			began := time.Now()
			time.AfterFunc(8*time.Second, func() { c.send("X: y\r\n") })
			lifetimes = append(lifetimes, background(func() int {
				c.ended()
				return secondsSince(began)
			}))
		}
		began := time.Now()
		equal(t, "another client", e.get("http://web.test"+ReadyPath).status, 200)
		equal(t, "its delay", secondsSince(began), 0)
		for _, lifetime := range lifetimes {
			equal(t, "seconds until closed", <-lifetime, 10)
		}
	})
}

func TestStalledClients(t *testing.T) {
	for request, status := range map[string]int{
		"GET / HTTP/1.1\r\nHost: x\r\n\r\n":                       404,
		"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n": 404,
		postHead + "Content-Length: 9\r\n\r\nhalf":                408,
	} {
		inVirtualTime(t, func(t *testing.T, e *edge) {
			began := time.Now()
			c := e.dial().send(request)
			equal(t, request, c.reply().status, status)
			equal(t, "closed", c.ended(), true)
			want := 60
			if strings.HasPrefix(request, "GET") { // complete, so the connection is merely idle
				want = 75
			}
			// Round down, because net/http waits half a second before it closes a connection with an unread body.
			equal(t, "seconds", int(time.Since(began).Seconds()), want)
		})
	}
}

func TestNoInstance(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, e *edge) {
		var log strings.Builder
		e.log.logger = hclog.New(&hclog.LoggerOptions{Output: &log})
		began := time.Now()
		var waiting []<-chan reply
		for range 5000 {
			waiting = append(waiting, background(func() reply { return e.post("!") }))
			synctest.Wait()
		}
		time.Sleep(3 * time.Second)
		equal(t, "one too many", e.post("!").status, 503)
		equal(t, "seconds", secondsSince(began), 3)
		for _, result := range waiting {
			r := <-result
			equal(t, "status", r.status, 503)
			equal(t, "Retry-After", r.Get("Retry-After"), "5")
			equal(t, "seconds", secondsSince(began), 10)
		}
		equal(t, "lines in the log", strings.Count(log.String(), "\n"), 1)
	})
}

func TestShutdownWaitsForQuietClients(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, e *edge) {
		const request = "POST " + ReadyPath + " HTTP/1.1\r\nHost: x\r\n\r\n"
		accepted, keptAlive, gone := e.dial(), e.dial(), e.dial()
		keptAlive.send(request).reply()
		gone.send(request).reply()
		began := time.Now()
		done := background(func() error { return e.Shutdown(t.Context()) })
		time.Sleep(4 * time.Second)
		equal(t, "kept alive", keptAlive.send(request).reply().status, 200)
		equal(t, "closed after the response", keptAlive.ended(), true)
		equal(t, "seconds", secondsSince(began), 4)
		equal(t, "idle connection closed", gone.ended(), true)
		time.Sleep(3 * time.Second)
		equal(t, "just accepted", accepted.send(request).reply().status, 200)
		check(t, <-done)
		equal(t, "seconds", secondsSince(began), 8)
	})
}

func TestIdleHTTP2ClientIsToldToLeave(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, e *edge) {
		c, began := e.dial(), time.Now()
		f := c.startHTTP2()
		check(t, writeRequest(f, 7, "GET", ReadyPath))
		equal(t, "last stream", awaitFrame[*http2.GoAwayFrame](t, f).LastStreamID, 7)
		equal(t, "closed", c.ended(), true)
		equal(t, "seconds", secondsSince(began), 75)
	})
}

func TestTrustedProxyKeepsItsIdleConnection(t *testing.T) {
	for network, want := range map[string]int{"10.0.0.2/32": 4200, "10.0.0.9/32": 75} {
		inVirtualTime(t, func(t *testing.T, e *edge) {
			c := e.dial()
			c.SetDeadline(time.Time{})
			time.Sleep(5 * time.Second)
			c.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n").reply()
			began := time.Now()
			c.ended()
			equal(t, network, secondsSince(began), want)
		}, func(p *Proxy) {
			p.config.TrustedProxies = []netip.Prefix{netip.MustParsePrefix(network)}
		})
	}
}
