//go:build integration && long

package e2e

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"cube/internal/test/tier"
)

// TestRoutingUnderAttack sends hostile requests to an edge. Other clients of the same route must not notice.
func TestRoutingUnderAttack(t *testing.T) {
	t.Parallel()
	r := newRouting(t)
	w := workload{name: "web", count: 3}
	r.deploy(w)
	edge := r.edgeOn(r.edges[0])
	for _, attack := range []struct {
		name string
		run  func(*routing, *testing.T, *target)
	}{
		{"forged address", (*routing).forgedAddress},
		{"unknown host", (*routing).unknownHost},
		{"smuggling", (*routing).smuggling},
		{"huge headers", (*routing).hugeHeaders},
		{"slow headers", (*routing).slowHeaders},
		{"rapid reset", (*routing).rapidReset},
		{"loop", (*routing).proxyLoop},
	} {
		t.Run(attack.name, func(t *testing.T) {
			r.t = t
			var began time.Time
			answers := r.withoutLoss(r.outside(w, loadPath), func(l *load) {
				began = time.Now()
				attack.run(r, t, r.outside(w, "/work?")[0])
				l.next(1)
			})
			if attack.name == "slow headers" { // Idle connections must not slow anyone down.
				before := those(answers, func(a *answer) bool { return a.ended.Before(began) })
				goal := 2 * max(p99WithoutStalls(t, before), shortStall) // Shorter stalls go unnoticed.
				measured(t, "p99 of other clients", p99WithoutStalls(t, answers), goal)
			}
		})
	}
	r.t = t
	if r.edgeOn(r.edges[0]) != edge {
		t.Error("the edge has crashed")
	}
}

func (r *routing) forgedAddress(t *testing.T, to *target) {
	for _, header := range []string{
		"X-Forwarded-For: 6.6.6.6", "X-Real-IP: 6.6.6.6", "X_Forwarded_For: 6.6.6.6", "Forwarded: for=6.6.6.6",
		"X-Forwarded-Host: 6.6.6.6", "Connection: X-Forwarded-For",
	} {
		to.header = header + "\r\n"
		a := to.must(t, http.MethodGet)
		if strings.Contains(a.text, "6.6.6.6") || !slices.Equal(a.Header["X-Forwarded-For"], []string{routerIP}) {
			t.Errorf("with %s, the instance got %v", header, a.Header)
		}
	}
}

func (r *routing) unknownHost(t *testing.T, to *target) {
	for _, to.host = range []string{"unknown.test", "web", "web.cube.internal", "127.0.0.1:5555"} {
		a := to.ask(http.MethodGet)
		if a.status != http.StatusNotFound || strings.Contains(strings.ToLower(a.text), "cube") {
			t.Errorf("%s: %s", to.host, a)
		}
	}
}

// smuggling hides a request in the body of another. Its host has no route, so it can only reach an instance if the edge
// and the instance disagree about where the first request ends.
func (r *routing) smuggling(t *testing.T, to *target) {
	hiddenID := rand.Text()
	hidden := "GET /work?id=" + hiddenID + " HTTP/1.1\r\nHost: hidden.test\r\n\r\n"
	length := fmt.Sprintf("Content-Length: %d\r\n", len("0\r\n\r\n"+hidden))
	for _, framing := range []string{
		length + "Content-Length: 5\r\n\r\n",
		length + "Transfer-Encoding: chunked\r\n\r\n",
		length + "Transfer-Encoding: xchunked\r\n\r\n",
		length + "Transfer-Encoding: chunked, identity\r\n\r\n",
		length + "Transfer-Encoding : chunked\r\n\r\n",
		length + "X: y\nTransfer-Encoding: chunked\r\n\r\n",
		length + "Connection: Content-Length\r\n\r\n",
		"Transfer-Encoding: chunked\r\n\r\n1;\nx\r\n",
	} {
		id, conn := rand.Text(), r.router.connect(t, "tcp", to.address)
		fmt.Fprintf(conn, "POST /work?id=%s HTTP/1.1\r\nHost: %s\r\n%s0\r\n\r\n%s", id, to.host, framing, hidden)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || !slices.Contains([]int{200, 400, 501}, response.StatusCode) {
			t.Errorf("%q: %+v, %v", framing, response, err)
		}
		t.Cleanup(func() { // The journal is complete by the time this runs.
			if reached := r.journal.reached(id); len(reached) > 1 || r.journal.reached(hiddenID) != nil {
				t.Errorf("%q reached %v, and a hidden request %v", framing, reached, r.journal.reached(hiddenID))
			}
		})
	}
}

func (r *routing) hugeHeaders(t *testing.T, to *target) {
	edge := r.edgeOn(r.edges[0])
	before := edge.memory(t)
	for _, header := range []string{"X: " + strings.Repeat("x", 2<<20) + "\r\n", strings.Repeat("X: y\r\n", 10000)} {
		for range 100 {
			conn, sent := r.router.connect(t, "tcp", to.address), make(chan struct{})
			go func() { // The edge stops reading long before the end.
				defer close(sent)
				io.WriteString(conn, "GET /work HTTP/1.1\r\nHost: "+to.host+"\r\n"+header+"\r\n")
			}()
			response, err := http.ReadResponse(bufio.NewReader(conn), nil)
			conn.Close()
			<-sent
			if err != nil || response.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
				t.Fatalf("%d bytes of headers: %+v, %v", len(header), response, err)
			}
		}
	}
	measured(t, "growth of the edge in KiB, after 200 MB of headers", edge.memory(t)-before, 15000)
}

func (r *routing) slowHeaders(t *testing.T, to *target) {
	edge := r.edgeOn(r.edges[0])
	before := edge.memory(t)
	conns := make([]net.Conn, tier.Size(2000, 5000))
	for i := range conns {
		conns[i] = r.router.connect(t, "tcp", to.address)
		fmt.Fprintf(conns[i], "GET /work HTTP/1.1\r\nHost: %s\r\nX-Slow: ", to.host)
	}
	to.must(t, http.MethodGet) // The edge accepts connections in order.
	start := time.Now()
	measured(t, "bytes per connection", (edge.memory(t)-before)<<10/len(conns), 15000)
	for _, conn := range conns {
		if _, err := io.Copy(io.Discard, conn); os.IsTimeout(err) {
			t.Fatal("a connection was never closed")
		}
	}
	measured(t, "time until all were closed", time.Since(start), 10*time.Second)
}

// rapidReset opens and cancels 10,000 HTTP/2 streams a second (CVE-2023-44487).
func (r *routing) rapidReset(t *testing.T, to *target) {
	var block bytes.Buffer
	for name, value := range map[string]string{
		":method": "GET", ":scheme": "http", ":authority": to.host, ":path": "/work?delay=100ms",
	} {
		hpack.NewEncoder(&block).WriteField(hpack.HeaderField{Name: name, Value: value, Sensitive: true})
	}
	conn := r.router.connect(t, "tcp", to.address)
	io.WriteString(conn, http2.ClientPreface)
	framer := http2.NewFramer(conn, conn)
	request := func(stream uint32) error {
		return framer.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: block.Bytes(),
			EndStream: true, EndHeaders: true})
	}
	// A complete request first proves that the edge has no other reason to close the connection.
	err := errors.Join(framer.WriteSettings(), request(1))
	for frame := http2.Frame(nil); err == nil && (frame == nil || frame.Header().Type != http2.FrameData); {
		frame, err = framer.ReadFrame()
	}
	if err != nil {
		t.Fatal(err)
	}
	resets := uint32(0)
	for pace := time.Tick(10 * time.Millisecond); err == nil; resets++ {
		stream := 3 + 2*resets
		err = request(stream)
		if err == nil {
			err = framer.WriteRSTStream(stream, http2.ErrCodeCancel)
		}
		if resets%100 == 0 {
			<-pace
		}
	}
	t.Logf("after %d resets: %v", resets, err)
	if os.IsTimeout(err) {
		t.Error("the connection was never closed")
	}
}

func (r *routing) proxyLoop(t *testing.T, to *target) {
	to.path = "/relay?to=http://" + to.address + "/relay&host=" + to.host
	if a := to.ask(http.MethodGet); a.status != http.StatusLoopDetected {
		t.Error(a)
	}
}
