package memnet

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// window is the maximum number of unread bytes buffered in each direction, like a socket buffer.
const window = 256 << 10

// stream is a bidirectional connection. Each of its two ends has its own receive buffer.
type stream struct{ ends [2]*conn }

func newStream(a *Host, aAddr net.Addr, b *Host, bAddr net.Addr) *stream {
	x, y := newHalf(), newHalf()
	s := &stream{}
	s.ends[0] = &conn{stream: s, host: a, local: aAddr, remote: bAddr, in: x, out: y}
	s.ends[1] = &conn{stream: s, host: b, local: bAddr, remote: aAddr, in: y, out: x}
	return s
}

// conn is one end of a connection.
type conn struct {
	stream        *stream
	host          *Host
	local, remote net.Addr
	in, out       *half
	// gone is set once this end has been closed or has failed. This field and the next are guarded by net.mu.
	gone bool
	// crashed is set if the host crashed while this end was open. The other end gets a reset as soon as traffic can
	// reach it.
	crashed bool
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) Read(b []byte) (int, error) { return c.in.read(b) }

func (c *conn) Write(b []byte) (int, error) { return c.out.write(b, c.host.net.delay()) }

// Acknowledged reports whether the peer's kernel acknowledges what is sent.
func (c *conn) Acknowledged() bool {
	n, a, b := c.host.net, c.stream.ends[0].host, c.stream.ends[1].host
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.blocked(a, b) && !n.blocked(b, a)
}

func (c *conn) SetDeadline(t time.Time) error {
	c.in.readDeadline.set(t, c.in)
	c.out.writeDeadline.set(t, c.out)
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.readDeadline.set(t, c.in)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.writeDeadline.set(t, c.out)
	return nil
}

// Close closes both directions. The other end can still read data that was already sent.
func (c *conn) Close() error {
	c.in.closeRead()
	c.out.closeWrite(c.host.net.delay())
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	c.gone = true
	if c.stream.ends[0].gone && c.stream.ends[1].gone {
		delete(n.streams, c.stream)
	}
	return nil
}

// fail makes all operations on this end return err.
func (c *conn) fail(err error) {
	c.in.mu.Lock()
	c.in.readErr = err
	c.in.wake.Broadcast()
	c.in.mu.Unlock()
	c.out.mu.Lock()
	c.out.writeErr = err
	c.out.wake.Broadcast()
	c.out.mu.Unlock()
}

// half is one direction of a connection. It holds the data that has not been read yet.
type half struct {
	mu    sync.Mutex
	wake  sync.Cond // wake is signaled when a field below changes or a deadline expires.
	queue []segment
	size  int // bytes in queue
	// last is the arrival time of the latest write. To keep the data in order, later writes never arrive before it.
	last time.Time
	held bool // delivery is paused because the link is cut
	// writeClosed is set once the writer has closed its end. The endAt field records when the EOF reaches the reader.
	writeClosed   bool
	endAt         time.Time
	readClosed    bool // the reader has closed its end, so writes fail
	readErr       error
	writeErr      error
	readDeadline  deadline
	writeDeadline deadline
}

// segment holds the data from a single write.
type segment struct {
	data []byte
	at   time.Time // time of arrival
}

func newHalf() *half {
	h := &half{}
	h.wake.L = &h.mu
	return h
}

func (h *half) broadcast() {
	h.mu.Lock()
	h.wake.Broadcast()
	h.mu.Unlock()
}

// scheduleArrival returns the arrival time for data sent now and arranges to wake the reader at that time. The caller
// must hold h.mu.
func (h *half) scheduleArrival(delay time.Duration) time.Time {
	at := time.Now().Add(delay)
	if at.Before(h.last) {
		at = h.last
	}
	h.last = at
	if d := time.Until(at); d > 0 {
		time.AfterFunc(d, h.broadcast)
	} else {
		h.wake.Broadcast()
	}
	return at
}

func (h *half) hold(held bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.held != held {
		h.held = held
		h.wake.Broadcast()
	}
}

func (h *half) read(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for {
		now := time.Now()
		switch {
		case h.readClosed:
			return 0, net.ErrClosed
		case h.readErr != nil:
			return 0, h.readErr
		case h.readDeadline.expired(now):
			return 0, os.ErrDeadlineExceeded
		case len(b) == 0:
			return 0, nil
		}
		if !h.held {
			if len(h.queue) > 0 && !h.queue[0].at.After(now) {
				return h.take(b), nil
			}
			ended := h.writeClosed && !h.endAt.After(now)
			if len(h.queue) == 0 && ended {
				return 0, io.EOF
			}
		}
		h.wake.Wait()
	}
}

func (h *half) take(b []byte) int {
	first := &h.queue[0]
	n := copy(b, first.data)
	first.data = first.data[n:]
	h.size -= n
	if len(first.data) == 0 {
		h.queue[0] = segment{}
		h.queue = h.queue[1:]
	}
	h.wake.Broadcast() // a writer may have been waiting for room
	return n
}

func (h *half) write(b []byte, delay time.Duration) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	done := 0
	for {
		switch {
		case h.writeClosed:
			return done, net.ErrClosed
		case h.writeErr != nil:
			return done, h.writeErr
		case h.readClosed && !h.held:
			return done, &net.OpError{Op: "write", Net: "tcp", Err: os.NewSyscallError("write", syscall.EPIPE)}
		case h.writeDeadline.expired(time.Now()):
			return done, os.ErrDeadlineExceeded
		case done == len(b):
			return done, nil
		}
		if room := min(window-h.size, len(b)-done); room > 0 {
			h.queue = append(h.queue, segment{append([]byte(nil), b[done:done+room]...), h.scheduleArrival(delay)})
			h.size += room
			done += room
			continue
		}
		h.wake.Wait()
	}
}

func (h *half) closeRead() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.readClosed = true
	h.queue, h.size = nil, 0
	h.readDeadline.stop()
	h.wake.Broadcast()
}

func (h *half) closeWrite(delay time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.writeClosed {
		h.writeClosed = true
		h.endAt = h.scheduleArrival(delay)
		h.writeDeadline.stop()
		h.wake.Broadcast()
	}
}

// deadline wakes blocked readers or writers when it expires.
type deadline struct {
	at    time.Time
	timer *time.Timer
}

func (d *deadline) set(t time.Time, h *half) {
	h.mu.Lock()
	defer h.mu.Unlock()
	d.at = t
	left := time.Until(t)
	switch {
	case t.IsZero():
		d.stop()
	case left <= 0:
		d.stop()
		h.wake.Broadcast()
	case d.timer == nil:
		d.timer = time.AfterFunc(left, h.broadcast)
	default:
		d.timer.Reset(left)
	}
}

func (d *deadline) stop() {
	if d.timer != nil {
		d.timer.Stop()
	}
}

func (d *deadline) expired(now time.Time) bool { return !d.at.IsZero() && !now.Before(d.at) }
