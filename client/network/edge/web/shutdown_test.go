package web

import (
	"context"
	"net"
	"net/http"
	"sync"
	"testing"

	"golang.org/x/net/http2"

	"cube/internal/test/waittest"
)

func TestHandOverFailsNoRequest(t *testing.T) {
	first := newEdge(t)
	i := first.serve(says(""))
	reconnecting := &edge{transport: first.transport.Clone()}
	reconnecting.transport.DisableKeepAlives = true
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for _, e := range []*edge{first, reconnecting, {transport: first.transport.Clone()}} {
		clients.Go(func() {
			for ctx.Err() == nil {
				equal(t, "response", e.post("!").body, "!")
			}
		})
	}
	current := first
	for range 8 {
		file, err := current.plain.(*net.TCPListener).File()
		check(t, err)
		shared, err := net.FileListener(file)
		check(t, err)
		file.Close()
		i.requests.Store(0)
		waittest.Until(t, "requests flow", patience, func() bool { return i.requests.Load() > 100 })
		next := newEdgeOn(t, shared, listen(t), func(p *Proxy) { p.config.Table = first.config.Table })
		check(t, current.Shutdown(t.Context()))
		current = next
	}
}

func TestShutdownWaitsForStreams(t *testing.T) {
	e := newEdge(t)
	proceed := make(chan struct{})
	e.serve(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			echoesUpgraded(w, r)
			return
		}
		w.(http.Flusher).Flush()
		<-proceed
		says("end")(w, r)
	})
	socket := e.upgrade()
	c := e.dial()
	f := c.startHTTP2()
	check(t, writeRequest(f, 1, "GET", "/stream"))
	awaitFrame[*http2.MetaHeadersFrame](t, f)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := background(func() error { return e.Shutdown(ctx) })
	equal(t, "GOAWAY", awaitFrame[*http2.GoAwayFrame](t, f).ErrCode, http2.ErrCodeNo)
	close(proceed)
	equal(t, "rest of the stream", string(awaitFrame[*http2.DataFrame](t, f).Data()), "end")
	for c.line() != "" { // until the edge closes it
	}
	equal(t, "websocket", socket.send("ping\n").line(), "ping\n")
	cancel()
	equal(t, "result", <-done, context.Canceled)
	equal(t, "websocket closed", socket.ended(), true)
}
