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
	// idleTimeout is how long a side waits for data before it closes the connection.
	idleTimeout = time.Minute
	// linger is the maximum time for sending the exit status and waiting for the client to close the connection.
	linger = 5 * time.Second
)

// ErrGone is wrapped by all errors about a lost connection.
var ErrGone = errors.New("connection lost")

// link is one end of a connection.
type link struct {
	conn io.ReadWriteCloser
	out  chan []byte
	quit chan struct{}   // closed after the last frame has been sent to out
	life context.Context // done when the connection or the command ends
	end  context.CancelCauseFunc

	began time.Time
	heard atomic.Int64 // when data last arrived, in nanoseconds since began
	busy  atomic.Bool  // true while a received frame is being processed, which can take any amount of time

	all sync.WaitGroup
}

func newLink(ctx context.Context, conn io.ReadWriteCloser) *link {
	l := &link{conn: conn, out: make(chan []byte), quit: make(chan struct{}), began: time.Now()}
	l.life, l.end = context.WithCancelCause(ctx)
	return l
}

// start starts the goroutine that writes frames. If writing fails, it calls broken once and discards all further
// frames.
func (l *link) start(broken func(error)) {
	l.all.Go(func() {
		working := true
		for {
			select {
			case f := <-l.out:
				if !working {
					continue
				}
				if _, err := l.conn.Write(f); err != nil {
					working = false
					broken(gone(err))
				}
			case <-l.quit:
				return
			}
		}
	})
}

// watch sends keepalives and ends the link if the other side is silent for too long. It returns when done is closed.
func (l *link) watch(done <-chan struct{}) {
	t := time.NewTicker(keepaliveInterval)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			if !l.busy.Load() && time.Since(l.began)-time.Duration(l.heard.Load()) > idleTimeout {
				l.end(gone(errors.New("no data received for a minute")))
				return
			}
			select {
			case l.out <- frame(kindKeepalive, nil):
			default: // another frame is being sent, which also keeps the connection alive
			}
		case <-done:
			return
		case <-l.life.Done():
			return
		}
	}
}

// read passes every frame to the given function, until the connection ends or the function returns an error.
func (l *link) read(each func(kind, []byte) error) error {
	in := &frameReader{in: l.conn}
	for {
		k, payload, err := in.next()
		if err != nil {
			if errors.Is(err, errProtocol) {
				return err
			}
			return gone(err)
		}
		l.heard.Store(int64(time.Since(l.began)))
		l.busy.Store(true)
		err = each(k, payload)
		l.heard.Store(int64(time.Since(l.began)))
		l.busy.Store(false)
		if err != nil {
			return err
		}
	}
}

// send passes a frame to the goroutine that writes frames, and blocks until all earlier frames have been written. If
// the link has ended, it returns the reason.
func (l *link) send(k kind, payload []byte) error {
	select {
	case l.out <- frame(k, payload):
		return nil
	case <-l.life.Done():
		return context.Cause(l.life)
	}
}

// stream is an io.Writer that sends frames of one kind.
type stream struct {
	l *link
	k kind
}

func (s stream) Write(p []byte) (n int, err error) {
	for len(p) > 0 {
		piece := p[:min(len(p), maxPayload)]
		if err := s.l.send(s.k, piece); err != nil {
			return n, err
		}
		n += len(piece)
		p = p[len(piece):]
	}
	return n, nil
}

func gone(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe) {
		return api.Errorf(api.CodeUnavailable, "the connection to the command was closed: %w", ErrGone)
	}
	return api.Errorf(api.CodeUnavailable, "lost the connection to the command (%w): %w", ErrGone, err)
}

// exitStatus is the payload of kindExit.
type exitStatus struct {
	Code  int
	Error *api.Error `json:",omitempty"`
}
