package web

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"golang.org/x/net/websocket"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/waittest"
)

func echoesUpgraded(w http.ResponseWriter, _ *http.Request) {
	conn, buffered, _ := w.(http.Hijacker).Hijack()
	defer conn.Close()
	io.WriteString(conn, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\nhello\n")
	io.Copy(conn, buffered)
}

func (e *edge) upgrade() *rawConn {
	c := e.dial().send(getHead + "Connection: Upgrade\r\nUpgrade: echo\r\n\r\n")
	equal(e.t, "status", c.reply().status, 101)
	equal(e.t, "greeting", c.line(), "hello\n")
	return c
}

func TestWebsocketSurvivesChanges(t *testing.T) {
	e := newEdge(t)
	e.serve(websocket.Handler(func(c *websocket.Conn) { io.Copy(c, c) }).ServeHTTP)
	config, _ := websocket.NewConfig("ws://web.test/", "http://web.test")
	socket, err := websocket.NewClient(config, e.dial())
	check(t, err)
	for _, change := range []func(){
		func() {
			e.setRoutes(to("web", api.Route{Host: "web.test"}), to("other", api.Route{Host: "other.test"}))
		},
		func() { e.setService("other", newInstance(t, hangs).Endpoint) },
		func() { e.setCertificates("web.test") },
		func() { e.serve(hangs) },
	} {
		change()
		e.get("http://unknown.test")
		var echo string
		check(t, websocket.Message.Send(socket, "ping"))
		check(t, websocket.Message.Receive(socket, &echo))
		equal(t, "echo", echo, "ping")
	}
	socket.Close()
	e.transport.CloseIdleConnections()
	waittest.Until(t, "the connection is forgotten", patience, func() bool {
		total, _ := e.clients.count()
		return total == 0
	})
}

func TestTunnelCarriesEverythingAndEndsByHalves(t *testing.T) {
	e := newEdge(t)
	e.setRoutes(to("web", api.Route{Host: "web.test", Sticky: true}))
	e.serve(func(w http.ResponseWriter, _ *http.Request) {
		conn, buffered, _ := w.(http.Hijacker).Hijack()
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: echo\r\nSet-Cookie: a=b\r\n\r\n")
		all, _ := io.ReadAll(buffered)
		conn.Write(all)
	})
	large := strings.Repeat("x", 1<<20)
	c := e.dial().send(getHead + "Connection: Upgrade\r\nUpgrade: echo\r\n\r\nearly ")
	equal(t, "cookies", len(c.reply().Values("Set-Cookie")), 2)
	c.send(large)
	waittest.Until(t, "it is small again", patience, func() bool { return e.config.Budget.Held() == tunnelBytes })
	check(t, c.send(" late").Conn.(*net.TCPConn).CloseWrite())
	equal(t, "echo", c.line(), "early "+large+" late")
	waittest.Until(t, "the tunnel has ended", patience, func() bool { return e.config.Budget.Held() == 0 })
}

func TestCloseWhenUnhealthy(t *testing.T) {
	e := newEdge(t)
	i := newInstance(t, echoesUpgraded)
	set := func(state model.EndpointState) {
		i.State = state
		e.config.Table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: "web", Version: 1,
			Ports: []api.ServicePort{{Label: "http", CloseUnhealthy: true}}, Endpoints: []model.Endpoint{i.Endpoint}}}})
	}
	set(model.EndpointHealthy)
	c := e.upgrade()
	set(model.EndpointUnhealthy)
	equal(t, "closed", c.ended(), true)
}

func TestServerSentEvents(t *testing.T) {
	eachProtocol(t, func(t *testing.T, e *edge) {
		i := e.serve(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusEarlyHints)
			w.Header().Set("Content-Type", "text/event-stream")
			io.WriteString(w, "data: 1\n\n")
			w.(http.Flusher).Flush()
			hangs(w, r)
		})
		c := e.dial().send(getHead + "\r\n")
		equal(t, "hints", c.reply().status, 103)
		res, err := http.ReadResponse(c.reader, nil)
		check(t, err)
		line, _ := bufio.NewReader(res.Body).ReadString('\n')
		equal(t, "event", line, "data: 1\n")
		c.Close()
		waittest.Until(t, "the instance sees the client leave", patience, func() bool { return i.open.Load() == 0 })
	})
}

func TestFullDuplexWithTrailers(t *testing.T) {
	for _, protocols := range []*http.Protocols{nil, h2cOnly()} {
		eachProtocol(t, func(t *testing.T, e *edge) {
			e.transport.Protocols = protocols
			e.serve(func(w http.ResponseWriter, r *http.Request) {
				http.NewResponseController(w).EnableFullDuplex()
				io.CopyN(w, r.Body, 1)
				w.(http.Flusher).Flush()
				io.Copy(w, r.Body)
				w.Header().Set(http.TrailerPrefix+"Sum", "42")
			})
			body, upload := io.Pipe()
			go io.WriteString(upload, "a")
			res, err := e.open("POST", "http://web.test", body)
			check(t, err)
			io.WriteString(upload, "b")
			upload.Close()
			equal(t, "body", replyOf(res, nil).body, "ab")
			equal(t, "trailer", res.Trailer.Get("Sum"), "42")
		})
	}
}

func TestUploadEndsEarly(t *testing.T) {
	const upload = postHead + "Content-Length: 9000000\r\n\r\nstart"
	eachProtocol(t, func(t *testing.T, e *edge) {
		e.serve(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "too large", http.StatusRequestEntityTooLarge)
		})
		c := e.dial().send(upload)
		equal(t, "rejected", c.reply().body, "too large\n")
		equal(t, "closed", c.ended(), true)

		i := e.serve(hangs)
		c = e.dial().send(upload)
		waittest.Until(t, "the upload arrives", patience, func() bool { return i.requests.Load() == 1 })
		i.kill()
		equal(t, "instance killed", c.reply().status, 502)
	})
}
