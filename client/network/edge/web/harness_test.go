package web

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"cube/api"
	"cube/client/network/edge/table"
	"cube/internal/lib/budget"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// patience is the wall-clock timeout for every wait.
const patience = 70 * time.Second

func TestMain(m *testing.M) {
	// net/http sleeps for half a second before it closes some connections, which is longer than goleak waits.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"))
}

// edge is a proxy on loopback. It starts with one route, from web.test to the service "web".
type edge struct {
	*Proxy
	t             *testing.T
	plain, secure net.Listener
	transport     *http.Transport
}

func newEdge(t *testing.T, options ...func(*Proxy)) *edge {
	return newEdgeOn(t, listen(t), listen(t), options...)
}

func newEdgeOn(t *testing.T, plain, secure net.Listener, options ...func(*Proxy)) *edge {
	config := Config{Table: table.New(true), Budget: budget.New(budget.Config{Limit: 1 << 30}), HTTPSPort: 8443}
	e := &edge{Proxy: New(config), t: t, plain: plain, secure: secure}
	e.setRoutes(to("web", api.Route{Host: "web.test"}))
	for _, option := range options {
		option(e.Proxy)
	}
	e.transport = &http.Transport{MaxIdleConnsPerHost: 100, ForceAttemptHTTP2: true, DisableCompression: true,
		DialContext: func(_ context.Context, _, addr string) (net.Conn, error) {
			if strings.HasSuffix(addr, ":443") {
				return net.Dial("tcp", secure.Addr().String())
			}
			return net.Dial("tcp", plain.Addr().String())
		}}
	served := make(chan error, 2)
	go func() { served <- e.Serve(plain) }()
	go func() { served <- e.ServeTLS(secure) }()
	t.Cleanup(func() {
		_ = e.Shutdown(t.Context()) // already canceled
		e.transport.CloseIdleConnections()
		check(t, <-served)
		check(t, <-served)
	})
	return e
}

func trustLoopback(p *Proxy) {
	p.config.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
}

// listen uses a dedicated address so that tests in other packages can't take over a port that we closed.
func listen(t *testing.T) net.Listener {
	var config net.ListenConfig
	config.SetMultipathTCP(false) // required by unplug
	l, err := config.Listen(t.Context(), "tcp", "127.0.173.1:0")
	check(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

func to(service string, r api.Route) model.IngressRoute {
	r.Port = "http"
	return model.IngressRoute{Route: r, Service: service}
}

func (e *edge) setRoutes(routes ...model.IngressRoute) {
	e.config.Table.Apply(&rpc.RoutingUpdate{Ingress: &model.Ingress{Version: 1, Routes: routes}})
}

func (e *edge) setService(name string, endpoints ...model.Endpoint) {
	e.config.Table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: name, Version: 1,
		Ports: []api.ServicePort{{Label: "http"}}, Endpoints: endpoints}}})
}

func endpointAt(l net.Listener) model.Endpoint {
	addr := netip.MustParseAddrPort(l.Addr().String())
	return model.Endpoint{ID: api.ID(addr.Port()), Address: addr.Addr(), Ports: []uint16{addr.Port()}}
}

// standby returns an endpoint that is only chosen after the others have failed.
func standby(e model.Endpoint) model.Endpoint {
	e.Distance = model.OtherDatacenter
	return e
}

// instance is a server for HTTP/1 and h2c.
type instance struct {
	model.Endpoint
	server                   *httptest.Server
	accepted, open, requests atomic.Int64
}

func newInstance(t *testing.T, handler http.HandlerFunc) *instance {
	l := listen(t)
	i := &instance{Endpoint: endpointAt(l)}
	i.server = &httptest.Server{Listener: l, Config: &http.Server{
		Protocols: h2cOnly(),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			i.requests.Add(1)
			handler(w, r)
		}),
		ConnState: func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				i.accepted.Add(1)
				i.open.Add(1)
			case http.StateClosed:
				i.open.Add(-1)
			}
		},
	}}
	i.server.Config.Protocols.SetHTTP1(true)
	i.server.Start()
	t.Cleanup(i.kill)
	return i
}

func h2cOnly() *http.Protocols {
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true)
	return p
}

// kill closes all sockets, as the kernel does for a process that dies.
func (i *instance) kill() { i.server.Config.Close() }

// serve makes handler the only instance of the service "web".
func (e *edge) serve(handler http.HandlerFunc) *instance {
	i := newInstance(e.t, handler)
	e.setService("web", i.Endpoint)
	return i
}

// says returns a handler that responds with name and the request body. It echoes details of the request in headers that
// begin with "Got-".
func says(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		for header, values := range r.Header {
			w.Header()["Got-"+header] = values
		}
		w.Header().Set("Got-Target", r.RequestURI)
		w.Header().Set("Got-Host", r.Host)
		io.WriteString(w, name+string(body))
	}
}

// hangs never responds.
func hangs(_ http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

// reply is a complete response. If the request failed, status is 0 and body holds the error.
type reply struct {
	status int
	http.Header
	body string
}

func replyOf(res *http.Response, err error) reply {
	if err != nil {
		return reply{body: err.Error()}
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return reply{body: err.Error()}
	}
	return reply{res.StatusCode, res.Header, string(body)}
}

// open sends a request with headers such as "Name: value". The transport can't retry a request that has a body.
func (e *edge) open(method, url string, body io.Reader, headers ...string) (*http.Response, error) {
	r, err := http.NewRequest(method, url, body)
	if err != nil {
		return nil, err
	}
	r.GetBody = nil
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	r.Host = r.Header.Get("Host")
	client := http.Client{Transport: e.transport, Timeout: patience,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return client.Do(r)
}

func (e *edge) get(url string, headers ...string) reply {
	return replyOf(e.open("GET", url, nil, headers...))
}

func (e *edge) post(body string, headers ...string) reply {
	return replyOf(e.open("POST", "http://web.test", strings.NewReader(body), headers...))
}

// rawConn sends requests that a regular HTTP client would refuse to send.
type rawConn struct {
	net.Conn
	reader *bufio.Reader
}

func (e *edge) dial() *rawConn {
	conn, err := e.transport.DialContext(e.t.Context(), "tcp", "web.test:80")
	check(e.t, err)
	conn.SetDeadline(time.Now().Add(2 * patience))
	e.t.Cleanup(func() { conn.Close() })
	return &rawConn{conn, bufio.NewReaderSize(conn, 64)}
}

func (c *rawConn) send(text string) *rawConn {
	io.WriteString(c, text)
	return c
}

func (c *rawConn) reply() reply { return replyOf(http.ReadResponse(c.reader, nil)) }

func (c *rawConn) line() string {
	line, _ := c.reader.ReadString('\n')
	return line
}

// ended reports whether the edge closes the connection without sending anything more.
func (c *rawConn) ended() bool {
	_, err := c.reader.ReadByte()
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

func background[T any](f func() T) <-chan T {
	result := make(chan T, 1)
	go func() { result <- f() }()
	return result
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %.200s, want %.200s", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}
