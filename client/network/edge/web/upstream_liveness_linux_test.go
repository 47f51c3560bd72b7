//go:build integration

package web

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/network/edge/table"
)

// unplug makes the kernel drop all packets for a socket, as if its machine had lost power.
func unplug(t *testing.T, socket any) {
	raw, err := socket.(syscall.Conn).SyscallConn()
	check(t, err)
	raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
			&unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET}})
	})
	check(t, err)
}

// intercept starts a request and returns the instance's end of its connection. It then adds a second instance.
func intercept(e *edge, request func() reply) (net.Listener, net.Conn, <-chan reply) {
	l := listen(e.t)
	e.setService("web", endpointAt(l))
	result := background(request)
	conn, err := l.Accept()
	check(e.t, err)
	e.t.Cleanup(func() { conn.Close() })
	_, err = http.ReadRequest(bufio.NewReader(conn)) // also accepts the preface of HTTP/2
	check(e.t, err)
	e.setService("web", endpointAt(l), standby(newInstance(e.t, says("second")).Endpoint))
	return l, conn, result
}

func TestPowerLoss(t *testing.T) {
	for _, c := range []struct {
		name, protocol, method string
		pooled                 bool
		want                   int
	}{
		{"POST in flight", "", "POST", false, 502},
		{"GET in flight", "", "GET", false, 200},
		{"GET in flight over h2c", api.RouteH2C, "GET", false, 200},
		{"GET on a pooled connection", "", "GET", true, 200},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			e := newEdge(t)
			e.setRoutes(to("web", api.Route{Host: "web.test", Protocol: c.protocol}))
			request := func() reply { return replyOf(e.open(c.method, "http://web.test", nil)) }
			l, conn, result := intercept(e, request)
			if c.pooled {
				io.WriteString(conn, "HTTP/1.1 204 OK\r\n\r\n")
				<-result
			}
			unplug(t, l)
			unplug(t, conn)
			began := time.Now()
			if c.pooled {
				result = background(request)
			}
			equal(t, "status", (<-result).status, c.want)
			t.Log("took", time.Since(began))
			equal(t, "next POST", e.post("!").body, "second!")
		})
	}
}

func TestPostAvoidsConnectionThatTheInstanceClosed(t *testing.T) {
	e := newEdge(t)
	l, conn, result := intercept(e, func() reply { return e.get("http://web.test") })
	io.WriteString(conn, "HTTP/1.1 204 OK\r\n\r\n")
	<-result
	l.Close()
	conn.(*net.TCPConn).SetLinger(int(patience.Seconds())) // Close blocks until the edge's kernel acknowledges it.
	conn.Close()
	equal(t, "response", e.post("!").body, "second!")
}

func TestBusyInstanceIsNotMistakenForDead(t *testing.T) {
	t.Parallel()
	e := newEdge(t)
	i := e.serve(func(_ http.ResponseWriter, r *http.Request) {
		<-time.After((deadAfter + 2) * livenessInterval)
		io.Copy(io.Discard, r.Body)
	})
	get := background(func() reply { return e.get("http://web.test") })
	equal(t, "upload that fills the window", e.post(string(make([]byte, 16<<20))).status, 200)
	equal(t, "GET", (<-get).status, 200)
	equal(t, "attempts", i.requests.Load(), 2)
}

func TestBusyH2CInstanceKeepsItsConnection(t *testing.T) {
	t.Parallel()
	e, l := newEdge(t), listen(t)
	e.setService("web", endpointAt(l))
	service, err := e.config.Table.Lookup(t.Context(), "web")
	check(t, err)
	backend, err := service.Pick(t.Context(), table.Request{Port: service.Spec().Ports[0].Label})
	check(t, err)
	conn, err := e.poolFor(backend).h2c.DialContext(t.Context(), "", "")
	check(t, err)
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(h2cDeadAfter + 3*time.Second))
	if _, err := conn.Write(make([]byte, 32<<20)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a write into a full window ended with %v", err)
	}
}

func TestSlowlyReadUploadOutlastsTheRoutesTimeout(t *testing.T) {
	t.Parallel()
	e := newEdge(t)
	e.serve(func(_ http.ResponseWriter, r *http.Request) {
		for range 32 {
			<-time.After(250 * time.Millisecond)
			io.CopyN(io.Discard, r.Body, 32<<10)
		}
		io.Copy(io.Discard, r.Body)
	})
	e.setRoutes(to("web", api.Route{Host: "web.test", Timeout: 6 * time.Second}))
	equal(t, "status", e.post(string(make([]byte, 2<<20))).status, 200)
}

// Each write to a client has a deadline, so it must not wait behind a long queue.
func TestLittleIsQueuedForASlowReader(t *testing.T) {
	l := listen(t)
	client, err := net.Dial("tcp", l.Addr().String())
	check(t, err)
	defer client.Close()
	conn, err := clientListener{Listener: l}.Accept()
	check(t, err)
	defer conn.Close()
	conn.SetWriteDeadline(time.Now().Add(200 * time.Millisecond))
	if n, _ := conn.Write(make([]byte, 8<<20)); n > 1<<20 {
		t.Errorf("%d bytes are queued", n)
	}
}
