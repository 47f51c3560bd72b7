package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// h2cDeadAfter is how long a machine may be silent before its h2c connections are closed. One connection carries many
// streams, so it has to survive a few lost packets.
const h2cDeadAfter = 5 * time.Second

func (p *pool) newH2CTransport() *http.Transport {
	t := &http.Transport{
		Protocols:              new(http.Protocols),
		DisableCompression:     true,
		IdleConnTimeout:        reuseFor,
		MaxResponseHeaderBytes: maxResponseHeaderBytes,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := p.dial(ctx)
			if err != nil {
				return nil, err
			}
			// HTTP/2 pings are not an option, because gRPC servers disconnect clients that send many.
			probeEverySecond(conn)
			newSocket(conn).setUserTimeout(h2cDeadAfter)
			return conn, nil
		},
	}
	t.Protocols.SetUnencryptedHTTP2(true)
	return t
}

func (p *pool) sendH2C(out *http.Request, x *exchange) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(out.Context())
	if !x.body.streamed() && !x.isGRPC() {
		defer time.AfterFunc(responseTimeout, func() { cancel(errResponseTimeout) }).Stop()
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
		out.GetBody = x.body.open // for streams that the instance refuses with GOAWAY
	}
	res, err := p.h2c.RoundTrip(out)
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
