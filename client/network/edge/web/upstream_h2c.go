package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"cube/client/network/edge/tcpstate"
)

// h2cDeadAfter is how long a machine may be unresponsive before its h2c connections are closed. One connection carries
// many streams, so it has to survive a few lost packets.
const h2cDeadAfter = 5 * time.Second

func (p *pool) newH2CTransport() *http.Transport {
	t := &http.Transport{
		Protocols:              new(http.Protocols),
		DisableCompression:     true,
		IdleConnTimeout:        reuseFor,
		MaxResponseHeaderBytes: maxResponseHeaderBytes,
		HTTP2:                  &http.HTTP2Config{MaxReceiveBufferPerStream: maxUnreadResponse},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := p.dial(ctx)
			if err != nil {
				return nil, err
			}
			// HTTP/2 pings are not an option, because gRPC servers disconnect clients that send too many.
			tcpstate.WhenDead(conn, h2cDeadAfter, func() {
				_ = conn.SetLinger(0) // Queued requests must not arrive after they have failed.
				_ = conn.Close()
			})
			return &smallFrameConn{Conn: conn}, nil
		},
	}
	t.Protocols.SetUnencryptedHTTP2(true)
	return t
}

func (p *pool) sendH2C(out *http.Request, x *exchange) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(out.Context())
	if !x.body.streamed() && !x.isGRPC() {
		defer time.AfterFunc(x.route.timeout(), func() { cancel(errResponseTimeout) }).Stop()
	}
	var sent atomic.Bool
	out = out.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		WroteHeaders: func() { sent.Store(true) },
	}))
	target := *out.URL
	target.Scheme = "http"
	target.Host = p.backend.Addr.String()
	out.URL = &target
	if x.body.buffered != nil {
		out.GetBody = x.body.open // allows retrying streams that the instance rejects with GOAWAY
	}
	if x.body.streamed() && x.in.ProtoMajor == 1 {
		out.Body = x.pipeBody(ctx)
	}
	transport := p.h2c
	if signsIn(out) {
		transport = p.newH2CTransport()
		transport.DisableKeepAlives = true
	}
	res, err := transport.RoundTrip(out)
	if err == nil {
		res.Body = &h2cBody{res.Body, p, cancel}
		return res, nil
	}
	defer cancel(nil)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, errNotSent):
		return nil, err
	case !sent.Load():
		return nil, fmt.Errorf("%w: %w", errNotSent, err)
	}
	return nil, fmt.Errorf("%w: %w", errNoResponse, err)
}

// pipedBody is a streamed HTTP/1 body whose Close interrupts Read. Without that, the transport would not report an
// error until the client sent more data.
type pipedBody struct {
	*io.PipeReader
	start func()
}

func (x *exchange) pipeBody(ctx context.Context) pipedBody {
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { r.Close() })
	// An attempt that fails to connect must leave the body unread.
	wanted := make(chan struct{})
	x.writers.Go(func() {
		select {
		case <-wanted:
			_, err := io.Copy(w, x.body.stream)
			w.CloseWithError(err)
		case <-ctx.Done():
		}
	})
	return pipedBody{r, sync.OnceFunc(func() { close(wanted) })}
}

func (b pipedBody) Read(p []byte) (int, error) {
	b.start()
	return b.PipeReader.Read(p)
}

type h2cBody struct {
	io.ReadCloser
	pool   *pool
	cancel context.CancelCauseFunc
}

func (b *h2cBody) Close() error {
	b.cancel(nil) // Otherwise Close waits for the rest of the request body.
	err := b.ReadCloser.Close()
	if b.pool.closed.Load() {
		b.pool.closeIdle()
	}
	return err
}
