package web

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"golang.org/x/net/http2"

	"cube/api"
	"cube/internal/lib/budget"
	"cube/internal/test/attack"
	"cube/internal/test/tier"
	"cube/internal/test/waittest"
)

// newLimitedEdge returns an edge with a budget of the given size.
func newLimitedEdge(t *testing.T, limit int64) *edge {
	return newEdge(t, func(p *Proxy) { p.useBudget(budget.New(budget.Config{Limit: limit})) })
}

func (p *Proxy) useBudget(b *budget.Budget) {
	p.config.Budget = b
	p.clients.budget = b
}

// dialFrom connects from the address 127.0.174.n. The small buffer makes a client that doesn't read hold up the edge.
func (e *edge) dialFrom(n byte, l net.Listener) net.Conn {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 174, n)}}
	conn, err := dialer.Dial("tcp", l.Addr().String())
	check(e.t, err)
	conn.(*net.TCPConn).SetReadBuffer(4096)
	conn.SetDeadline(time.Now().Add(patience))
	e.t.Cleanup(func() { conn.Close() })
	return conn
}

// serveCheaply is the site of package attack. It keeps no goroutine or buffer, so the process's memory is the edge's.
func (e *edge) serveCheaply() {
	l, large := listen(e.t), make([]byte, 1<<20)
	rand.Read(large)
	e.setService("web", endpointAt(l))
	answer := func(conn net.Conn) {
		line := make([]byte, 64)
		conn.Read(line)
		if bytes.Contains(line, []byte(attack.WebSocketPath)) {
			io.WriteString(conn, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		}
		if bytes.Contains(line, []byte(attack.LargePath)) {
			io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 9999999\r\n\r\n")
			conn.Write(large)
		}
	}
	var running sync.WaitGroup
	running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			defer conn.Close()
			running.Go(func() { answer(conn) })
		}
	})
	e.t.Cleanup(func() {
		l.Close()
		running.Wait()
	})
}

func liveMemory() int64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

// TestChargesCoverMemory fails if an attack makes the edge hold more than its budget knows of. That is how it would
// show if a new version of net/http kept something else.
func TestChargesCoverMemory(t *testing.T) {
	tier.Slow(t)
	attacks := slices.Concat(attack.HTTP1("web.test"), attack.HTTP2("web.test"))
	for _, a := range append(attacks, attack.UnfinishedHandshake()) {
		for _, encrypted := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/TLS=%t", a.Name, encrypted), func(t *testing.T) {
				idle := runtime.NumGoroutine()
				t.Cleanup(func() {
					waittest.Until(t, "the edge is gone", patience, func() bool { return runtime.NumGoroutine() <= idle })
				})
				e := newLimitedEdge(t, 1<<30)
				e.setCertificates("web.test", "x")
				e.setRoutes(to("web", api.Route{Host: "web.test", TLS: api.RouteTLSOff, Compress: true}))
				e.serveCheaply()
				conns, slack := 50, int64(300_000)
				if len(a.Data) > 1000 && a.Protocol == "h2" {
					conns, slack = 6, 5_000_000
				}
				if strings.HasPrefix(a.Name, "canceled") { // The test's instance keeps thousands of sockets.
					slack *= 3
				}
				before := liveMemory()
				for range conns {
					e.send(a, encrypted)
				}
				e.awaitRest()
				used, charged := (liveMemory()-before)/int64(conns), e.config.Budget.Held()/int64(conns)
				t.Logf("each connection holds %d KiB, and is charged %d KiB", used>>10, charged>>10)
				// The test's own sockets count too, and so does what the runtime keeps of goroutines that have ended.
				// The race detector makes stacks larger. What a budget has missed so far was ten times its charge.
				if used > 2*charged+slack/int64(conns) {
					t.Error("the charge is too low")
				}
			})
		}
	}
}

func (e *edge) send(a attack.Attack, encrypted bool) {
	port := e.plain
	if encrypted {
		port = e.secure
	}
	conn := e.dialFrom(1, port)
	if encrypted && a.Protocol != "" {
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{a.Protocol}})
	}
	conn.Write(a.Data) // The edge may hang up first.
}

// awaitRest waits until the charges have stopped changing.
func (e *edge) awaitRest() {
	held, since := int64(-1), time.Now()
	waittest.Until(e.t, "the edge is at rest", patience, func() bool {
		if now := e.config.Budget.Held(); now != held {
			held, since = now, time.Now()
		}
		return time.Since(since) > 2*lingerAfterReset
	})
}

func TestClosedConnectionsAreForgotten(t *testing.T) {
	e := newEdge(t)
	hung := e.serve(hangs)
	c := e.dial()
	check(t, writeRequest(c.startHTTP2(), 1, "GET", "/"))
	waittest.Until(t, "the request has arrived", patience, func() bool { return hung.requests.Load() == 1 })
	var kept weak.Pointer[clientConn]
	e.clients.mu.Lock()
	for conn := range e.clients.all {
		kept = weak.Make(conn)
	}
	e.clients.mu.Unlock()
	c.Close()
	waittest.Until(t, "the connection is garbage", keepAlive/2, func() bool {
		runtime.GC()
		return kept.Value() == nil
	})
}

func TestAttackersAreShedAndVisitorsStay(t *testing.T) {
	const limit = 16 << 20
	e := newLimitedEdge(t, limit)
	e.serve(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header["Upgrade"] != nil:
			echoesUpgraded(w, r)
		case r.URL.RequestURI() == attack.SlowPath:
			hangs(w, r)
		default:
			says("")(w, r)
		}
	})
	var sockets []*rawConn
	for range 400 { // They are the heaviest sender of all, as a CDN would be.
		sockets = append(sockets, e.upgrade())
	}
	upload := e.dial().send(postHead + "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n")
	cookie := "Cookie: a=" + strings.Repeat("x", 30_000)
	for _, a := range slices.Concat(attack.HTTP1("web.test")[1:6], attack.HTTP2("web.test")[1:4]) {
		for i := range 2_000_000 / max(len(a.Data), 100_000) {
			e.dialFrom(byte(1+i%4), e.plain).Write(a.Data)
		}
		equal(t, "a visitor during "+a.Name, e.get("http://web.test", cookie).status, 200)
	}
	e.awaitRest()
	if held := e.config.Budget.Held(); held > limit {
		t.Errorf("the connections hold %d bytes", held)
	}
	equal(t, "the slow upload", upload.send("1\r\nb\r\n0\r\n\r\n").reply().body, "ab")
	for _, socket := range sockets {
		equal(t, "a WebSocket", socket.send("ping\n").line(), "ping\n")
	}
}

func TestBroadcastLosesNoWebSocket(t *testing.T) {
	e := newLimitedEdge(t, 4<<20)
	e.serve(echoesUpgraded)
	var sockets []*rawConn
	for range 200 {
		sockets = append(sockets, e.upgrade())
	}
	message := strings.Repeat("x", 5000) + "\n"
	for _, socket := range sockets {
		socket.send(message)
	}
	for _, socket := range sockets {
		equal(t, "echo", socket.line(), message)
		equal(t, "the next one", socket.send("ping\n").line(), "ping\n")
	}
}

func TestIdleStreamsToAnH2CInstanceAreSmall(t *testing.T) {
	const streams = 20
	e := newEdge(t)
	e.setRoutes(to("web", api.Route{Host: "web.test", Protocol: api.RouteH2C}))
	var arrived atomic.Int64
	e.serve(func(w http.ResponseWriter, r *http.Request) {
		r.Body.Read(make([]byte, 1))
		arrived.Add(1)
		hangs(w, r)
	})
	f := e.dial().startHTTP2()
	for i := range uint32(streams) {
		block := []byte("\x83\x86\x84\x01\x08web.test") // POST http://web.test/
		check(t, f.WriteHeaders(http2.HeadersFrameParam{StreamID: 2*i + 1, BlockFragment: block, EndHeaders: true}))
		check(t, f.WriteData(2*i+1, false, []byte("x")))
		waittest.Until(t, "the stream has arrived", patience, func() bool { return arrived.Load() > int64(i) })
	}
	if each := e.config.Budget.Held() / streams; each > 100<<10 {
		t.Errorf("each stream holds %d bytes", each)
	}
}

func TestHungSiteLeavesRoomForOthers(t *testing.T) {
	e := newLimitedEdge(t, 2<<20)
	e.setRoutes(to("web", api.Route{Host: "web.test"}), to("shop", api.Route{Host: "shop.test"}))
	hung := e.serve(hangs)
	e.setService("shop", newInstance(t, says("shop")).Endpoint)
	first := e.dial().send(getHead + "\r\n")
	for i := range int64(100) {
		waittest.Until(t, "the request has arrived", patience, func() bool { return hung.requests.Load() > i })
		e.dial().send(getHead + "\r\n")
	}
	equal(t, "the oldest request was shed", first.ended(), true)
	equal(t, "another site", e.get("http://shop.test").body, "shop")
}

func TestChargesEndWithTheirRequests(t *testing.T) {
	eachProtocol(t, func(t *testing.T, e *edge) {
		e.serve(says(""))
		e.setCertificates("web.test")
		request := func() {
			body := strings.Repeat("x", 200_000)
			equal(t, "response", replyOf(e.open("POST", "https://web.test", strings.NewReader(body))).body, body)
		}
		request()
		e.awaitRest()
		idle := e.config.Budget.Held()
		for range 50 {
			request()
		}
		waittest.Until(t, "only the connection is charged", patience, func() bool {
			return e.config.Budget.Held() < idle+64<<10 // TLS may have enlarged its buffers.
		})
		e.transport.CloseIdleConnections()
		waittest.Until(t, "nothing is charged", patience, func() bool { return e.config.Budget.Held() == 0 })
	})
}

func TestRepliesThatNobodyReadsAreCharged(t *testing.T) {
	b := budget.New(budget.Config{Limit: 1 << 30})
	m := newFrameMeter(b.Open(parseForwarded("192.0.2.1"), nil))
	var ping bytes.Buffer
	check(t, http2.NewFramer(&ping, nil).WritePing(false, [8]byte{}))
	for range 5000 {
		check(t, m.receive(ping.Bytes()))
		m.beginWrite()
		m.endWrite(ping.Bytes())
	}
	equal(t, "while the client reads", b.Held(), 0)
	m.beginWrite()
	for _, octet := range bytes.Repeat(ping.Bytes(), 5000) {
		check(t, m.receive([]byte{octet}))
	}
	equal(t, "while it doesn't", b.Held(), 500_000)
}

func TestMeterUnderstandsPaddedAndSplitHeaders(t *testing.T) {
	e := newEdge(t)
	e.serve(says(""))
	f := e.dial().startHTTP2()
	block := []byte("\x82\x86\x84\x41\x08web.test") // GET http://web.test/
	check(t, f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block[:7], EndStream: true,
		PadLength: 200, Priority: http2.PriorityParam{Weight: 255}}))
	check(t, f.WriteContinuation(1, true, block[7:]))
	equal(t, "status", awaitFrame[*http2.MetaHeadersFrame](t, f).PseudoValue("status"), "200")
}
