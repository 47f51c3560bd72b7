package attach

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
)

const (
	// keepaliveInterval is the interval between keepalives. It is short enough to keep idle connections open through
	// proxies and NAT.
	keepaliveInterval = 15 * time.Second
	// idleTimeout is how long to wait for data before closing the connection.
	idleTimeout = time.Minute
	// linger bounds the time spent sending the exit status of a canceled command.
	linger = 5 * time.Second
)

// ErrConnectionLost indicates that the connection was lost. All errors caused by a lost connection wrap it.
var ErrConnectionLost = errors.New("connection lost")

// endpoint is one end of a connection.
type endpoint struct {
	conn   io.ReadWriteCloser
	out    chan []byte
	quit   chan struct{}   // closed after the last frame has been handed to the writer goroutine
	ctx    context.Context // canceled when the connection is closed or the command exits
	cancel context.CancelCauseFunc

	started  time.Time
	lastRead atomic.Int64 // time of the last read, in nanoseconds since the connection was opened
	// busy is set while a frame is being handled. The idle timeout doesn't apply during that time.
	busy atomic.Bool

	wg sync.WaitGroup
}

func newEndpoint(ctx context.Context, conn io.ReadWriteCloser) *endpoint {
	ep := &endpoint{conn: conn, out: make(chan []byte), quit: make(chan struct{}), started: time.Now()}
	ep.ctx, ep.cancel = context.WithCancelCause(ctx)
	return ep
}

// start launches the writer goroutine. If a write fails, it calls onError once and discards all further frames.
func (ep *endpoint) start(onError func(error)) {
	ep.wg.Go(func() {
		working := true
		for {
			select {
			case f := <-ep.out:
				if !working {
					continue
				}
				if _, err := ep.conn.Write(f); err != nil {
					working = false
					onError(connectionLost(err))
				}
			case <-ep.quit:
				return
			}
		}
	})
}

// keepAlive sends keepalives and cancels the endpoint if the peer times out. It returns when the done channel is
// closed.
func (ep *endpoint) keepAlive(done <-chan struct{}) {
	t := time.NewTicker(keepaliveInterval)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			if !ep.busy.Load() && ep.sinceLastRead() > idleTimeout {
				ep.cancel(connectionLost(errors.New("no data received for 1 minute")))
				return
			}
			select {
			case ep.out <- frame(kindKeepalive, nil):
			default: // Skip the keepalive, since another frame is already being sent.
			}
		case <-done:
			return
		case <-ep.ctx.Done():
			return
		}
	}
}

func (ep *endpoint) sinceLastRead() time.Duration {
	return time.Since(ep.started) - time.Duration(ep.lastRead.Load())
}

// read passes each incoming frame to the callback until the connection closes or the callback returns an error.
func (ep *endpoint) read(handle func(kind, []byte) error) error {
	in := &frameReader{in: ep.conn}
	for {
		k, payload, err := in.next()
		if err != nil {
			if errors.Is(err, errProtocol) {
				return err
			}
			return connectionLost(err)
		}
		ep.lastRead.Store(int64(time.Since(ep.started)))
		ep.busy.Store(true)
		err = handle(k, payload)
		ep.lastRead.Store(int64(time.Since(ep.started)))
		ep.busy.Store(false)
		if err != nil {
			return err
		}
	}
}

// send hands a frame to the writer goroutine, blocking until earlier frames have been written. If the endpoint has been
// canceled, it returns the cause.
func (ep *endpoint) send(k kind, payload []byte) error {
	select {
	case ep.out <- frame(k, payload):
		return nil
	case <-ep.ctx.Done():
		return context.Cause(ep.ctx)
	}
}

// stream is an io.Writer that sends frames of one kind.
type stream struct {
	ep *endpoint
	k  kind
}

func (s stream) Write(p []byte) (n int, err error) {
	for len(p) > 0 {
		chunk := p[:min(len(p), maxPayload)]
		if err := s.ep.send(s.k, chunk); err != nil {
			return n, err
		}
		n += len(chunk)
		p = p[len(chunk):]
	}
	return n, nil
}

func connectionLost(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe) {
		return api.Errorf(api.CodeUnavailable, "the connection to the command was closed: %w", ErrConnectionLost)
	}
	return api.Errorf(api.CodeUnavailable, "the connection to the command failed (%w): %w", ErrConnectionLost, err)
}

// ExitStatus is the payload of the frame that ends an exec session.
type ExitStatus struct {
	Code  int
	Error *api.Error `json:",omitempty"`
}
