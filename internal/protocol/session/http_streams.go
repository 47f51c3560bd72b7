package session

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/yamux"

	"cube/api"
)

const (
	// headerTimeout is the timeout for reading request headers. There is none for bodies or responses, because log
	// streams and long polls are long-lived.
	headerTimeout = 10 * time.Second
	// backlog is the maximum number of streams waiting to be accepted.
	backlog = 64
	// maxMuxChunk is the maximum amount of yamux data per frame. It is kept small so that bulk transfers don't delay
	// calls.
	maxMuxChunk = 32 << 10
	// muxWindow is the amount of unread data that a stream may hold. It is yamux's default, and its minimum.
	muxWindow = 256 << 10
)

// streams multiplexes HTTP streams over a session. yamux is started lazily, when either side makes an HTTP request.
type streams struct {
	session *Session
	dialled bool

	mu      sync.Mutex
	mux     *yamux.Session
	pipe    *muxPipe
	base    context.Context // parent context for requests; nil before Serve
	handler http.Handler
	serving sync.WaitGroup
}

// open returns the yamux session, starting it if necessary.
func (t *streams) open() (*yamux.Session, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mux != nil {
		return t.mux, nil
	}
	if err := t.session.Err(); err != nil {
		return nil, err
	}
	cfg := yamux.DefaultConfig()
	cfg.AcceptBacklog = backlog
	cfg.MaxStreamWindowSize = muxWindow
	cfg.EnableKeepAlive = false // the session has its own pings
	cfg.ConnectionWriteTimeout = writeTimeout
	cfg.StreamOpenTimeout = writeTimeout      // normally takes milliseconds
	cfg.StreamCloseTimeout = 30 * time.Second // Reset streams that stay half-closed for too long.
	cfg.LogOutput = io.Discard                // failures are reported through Session.Err
	pipe := &muxPipe{Session: t.session, in: make(chan []byte)}
	begin := yamux.Server
	if t.dialled {
		begin = yamux.Client
	}
	mux, err := begin(pipe, cfg)
	if err != nil {
		return nil, api.Errorf(api.CodeInternal, "failed to set up stream multiplexing with %s: %w",
			t.session.RemoteAddr(), err)
	}
	t.mux, t.pipe = mux, pipe
	if t.base != nil {
		t.start()
	}
	return mux, nil
}

// serve sets the handler for incoming HTTP requests.
func (t *streams) serve(base context.Context, h http.Handler) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.base, t.handler = base, h
	if t.mux != nil {
		t.start()
	}
}

// start runs the HTTP server until the session ends. The caller must hold t.mu.
func (t *streams) start() {
	mux, base, handler := t.mux, t.base, t.handler
	t.serving.Go(func() {
		var open sync.WaitGroup
		server := &http.Server{
			Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				// A handler that hijacks its stream is no longer tracked by the server, so wait for handlers as well as
				// streams.
				open.Add(1)
				defer open.Done()
				handler.ServeHTTP(w, r)
			}),
			BaseContext:       func(net.Listener) context.Context { return base },
			ReadHeaderTimeout: headerTimeout,
			IdleTimeout:       serveIdleTimeout,
			ErrorLog:          log.New(io.Discard, "", 0),
			ConnState: func(_ net.Conn, state http.ConnState) {
				switch state {
				case http.StateNew:
					open.Add(1)
				case http.StateClosed, http.StateHijacked:
					open.Done()
				}
			},
		}
		// Serve returns when the session ends. The cause is available from Session.Err.
		_ = server.Serve(&listener{mux})
		server.Close()
		open.Wait()
	})
}

// wait blocks until the HTTP server exits. Call it after the session has ended.
func (t *streams) wait() {
	t.mu.Lock()
	mux := t.mux
	t.mu.Unlock()
	if mux != nil {
		mux.Close() // Close only fails if mux is already closed.
	}
	t.serving.Wait()
}

// deliver passes data to yamux. This does not block for long, because yamux has buffer space for all the data that it
// allows the peer to send.
func (t *streams) deliver(b []byte) error {
	if _, err := t.open(); err != nil {
		return err
	}
	select {
	case t.pipe.in <- b:
	case <-t.session.done:
	}
	return nil
}

// muxPipe is the connection that yamux runs on. It tunnels the data through session frames.
type muxPipe struct {
	*Session
	in     chan []byte
	unread [][]byte // the rest of the current yamux frame; only yamux's receive loop accesses it
}

func (p *muxPipe) Read(b []byte) (int, error) {
	if len(p.unread) == 0 {
		if err := p.receiveFrame(); err != nil {
			return 0, err
		}
	}
	n := copy(b, p.unread[0])
	p.unread[0] = p.unread[0][n:]
	if len(p.unread[0]) == 0 {
		p.unread = slices.Delete(p.unread, 0, 1)
	}
	return n, nil
}

// receiveFrame waits for a whole yamux frame. yamux locks a stream while it reads a frame's body. If the network failed
// between the header and the body, that lock would stay held, and the stream's reader couldn't even time out.
func (p *muxPipe) receiveFrame() error {
	header, err := p.receiveChunk()
	if err != nil {
		return err
	}
	p.unread = append(p.unread, header)
	for missing := muxBodySize(header); missing > 0; {
		chunk, err := p.receiveChunk()
		if err != nil {
			p.unread = nil
			return err
		}
		p.unread = append(p.unread, chunk)
		missing -= len(chunk)
	}
	return nil
}

// receiveChunk waits for the data of the next session frame that has any.
func (p *muxPipe) receiveChunk() ([]byte, error) {
	for {
		select {
		case chunk := <-p.in:
			if len(chunk) > 0 {
				return chunk, nil
			}
		case <-p.done:
			return nil, io.EOF
		}
	}
}

// muxBodySize returns the number of bytes that follow the header of a yamux data frame, and 0 for any other chunk.
// yamux writes each header on its own. A body never exceeds the window, and yamux rejects a frame that claims to.
func muxBodySize(chunk []byte) int {
	const headerSize, typeData = 12, 0
	if len(chunk) != headerSize || chunk[1] != typeData {
		return 0
	}
	return int(min(binary.BigEndian.Uint32(chunk[8:]), muxWindow))
}

func (p *muxPipe) Write(b []byte) (n int, err error) {
	for n < len(b) {
		chunk := b[n:min(len(b), n+maxMuxChunk)]
		if err := p.write(frame(frameMux, 0, chunk)); err != nil {
			return n, err
		}
		n += len(chunk)
	}
	return n, nil
}

// LocalAddr is needed by yamux.
func (p *muxPipe) LocalAddr() net.Addr { return p.conn.LocalAddr() }

// Close ends the whole session. yamux calls it after an error.
func (p *muxPipe) Close() error {
	p.end(errors.New("stream error"))
	return nil
}

// listener passes new streams to an HTTP server.
type listener struct{ mux *yamux.Session }

func (l *listener) Accept() (net.Conn, error) {
	stream, err := l.mux.AcceptStream()
	if err != nil {
		// Return net.ErrClosed instead of err. If err were a timeout, http.Server would treat it as temporary and keep
		// calling Accept forever.
		return nil, net.ErrClosed
	}
	return &serverStream{stream}, nil
}

func (l *listener) Close() error   { return nil }
func (l *listener) Addr() net.Addr { return l.mux.LocalAddr() }

// serverStream is the server side of an HTTP stream. Our clients never half-close, so EOF means that the client has
// disconnected. Closing the stream at that point unblocks a handler that is stuck in a write.
type serverStream struct{ *yamux.Stream }

func (c *serverStream) Read(b []byte) (int, error) {
	n, err := c.Stream.Read(b)
	if errors.Is(err, io.EOF) {
		c.Stream.Close()
	}
	return n, err
}
