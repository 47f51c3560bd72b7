package memnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	firstEphemeral = 40000
	acceptQueue    = 128
	// connectTimeout applies to dials that have no deadline, mimicking the operating system's connect timeout.
	connectTimeout = 2 * time.Minute
)

var (
	errHostDown = fmt.Errorf("the host is down: %w", net.ErrClosed)
	errReset    = &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError("read", syscall.ECONNRESET)}
)

// Host is a machine on a Network. Its methods are safe for concurrent use.
type Host struct {
	net       *Network
	ip        string
	down      Death // net.mu guards this and the fields below
	listeners map[int]*listener
	packets   map[int]*Transport
	nextPort  int
	resumes   time.Time // end of the latest stall
}

// IP returns the host's IP address.
func (h *Host) IP() string { return h.ip }

// Listen listens on "ip:port". The IP must be the host's own address, unspecified or empty. Port 0 chooses a free port.
func (h *Host) Listen(addr string) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.listen(addr)
}

// canBind reports whether ip is the host's own address, or stands for any address.
func (h *Host) canBind(ip string) bool {
	if ip == "" {
		return true
	}
	a, err := netip.ParseAddr(ip)
	if err != nil {
		return false
	}
	return a.IsUnspecified() || a.String() == h.ip
}

func (h *Host) listen(addr string) (*listener, error) {
	ip, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	if !h.canBind(ip) {
		return nil, &net.OpError{Op: "listen", Net: "tcp",
			Err: fmt.Errorf("%s is not an address of %s: %w", ip, h.ip, syscall.EADDRNOTAVAIL)}
	}
	p, err := net.LookupPort("tcp", port)
	if err != nil {
		return nil, err
	}
	if p == 0 {
		p = h.ephemeral()
	}
	at := &net.TCPAddr{IP: net.ParseIP(h.ip), Port: p}
	if h.down != 0 {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: at, Err: errHostDown}
	}
	if h.listeners[p] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: at,
			Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	l := &listener{host: h, addr: at, queue: make(chan net.Conn, acceptQueue), closed: make(chan struct{})}
	h.listeners[p] = l
	return l, nil
}

// ephemeral returns an unused port. The caller must hold net.mu.
func (h *Host) ephemeral() int {
	for {
		h.nextPort++
		if h.nextPort > 65535 {
			h.nextPort = firstEphemeral
		}
		if h.listeners[h.nextPort] == nil {
			return h.nextPort
		}
	}
}

// Dial connects to "ip:port". If the link is cut or the machine is down, Dial blocks until the connection succeeds or
// ctx is done. If nothing is listening on the port, Dial fails immediately.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, fmt.Errorf("failed to dial %s: %w", addr, err)
	}
	fail := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: err}
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if rtt := h.net.delay() + h.net.delay(); rtt > 0 {
		select {
		case <-time.After(rtt):
		case <-ctx.Done():
			return fail(dialError(ctx))
		}
	}
	for {
		c, wait, err := h.connect(to)
		if err != nil {
			return fail(err)
		}
		if c != nil {
			return c, nil
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return fail(dialError(ctx))
		}
	}
}

func dialError(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return os.ErrDeadlineExceeded // This error reads "i/o timeout", just like a real dial timeout.
	}
	return ctx.Err()
}

// connect creates a connection. If the target cannot be reached, it returns a channel that is closed when the caller
// should retry.
func (h *Host) connect(to netip.AddrPort) (net.Conn, <-chan struct{}, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	target := n.hosts[to.Addr().String()]
	switch {
	case h.down != 0:
		return nil, nil, errHostDown
	case target == nil:
		return nil, nil, os.NewSyscallError("connect", syscall.EHOSTUNREACH)
	case n.blocked(h, target) || n.blocked(target, h):
		return nil, n.changed, nil
	}
	l := target.listeners[int(to.Port())]
	if l == nil || len(l.queue) == cap(l.queue) {
		return nil, nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)
	}
	s := newStream(h, &net.TCPAddr{IP: net.ParseIP(h.ip), Port: h.ephemeral()}, target, l.addr)
	n.streams[s] = struct{}{}
	for _, c := range s.ends {
		c.in.hold(stalledFor(h, target) > 0)
	}
	l.queue <- s.ends[1] // This send cannot block, because connect is the only sender and it holds n.mu.
	return s.ends[0], nil, nil
}

// listener queues connections until they are accepted.
type listener struct {
	host   *Host
	addr   *net.TCPAddr
	queue  chan net.Conn
	once   sync.Once
	closed chan struct{}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case <-l.closed:
		return nil, l.err()
	default:
	}
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.closed:
		return nil, l.err()
	}
}

func (l *listener) err() error {
	return &net.OpError{Op: "accept", Net: "tcp", Addr: l.addr, Err: net.ErrClosed}
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Close() error {
	l.host.net.mu.Lock()
	if l.host.listeners[l.addr.Port] == l {
		delete(l.host.listeners, l.addr.Port)
	}
	l.shut()
	l.host.net.mu.Unlock()
	for {
		select {
		case c := <-l.queue: // Close any connections that are still waiting to be accepted.
			c.Close()
		default:
			return nil
		}
	}
}

func (l *listener) shut() { l.once.Do(func() { close(l.closed) }) }
