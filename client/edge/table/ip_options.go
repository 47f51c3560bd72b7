package table

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"cube/api"
)

const (
	// probeTimeout lets the kernel repeat a lost packet once.
	probeTimeout = 2 * time.Second
	// probeWait is how long calls wait for the first probe of a machine. It is plenty for a private network.
	probeWait = 250 * time.Millisecond
	// probeInterval is how often a path that seems to drop options is tried again, while it is in use.
	probeInterval = 10 * time.Second
)

// IPOptions decides which calls name their instance in an IPv4 option. Outside the tunnel, a router may drop such
// packets, so it first probes the path to each machine. It is safe for concurrent use, and nil names nothing.
type IPOptions struct {
	// Naming returns the options that name an instance. A node must refuse every call that names the zero ID.
	Naming func(api.ID) string
	// Direct reports whether no router sees the packets to an address.
	Direct func(netip.Addr) bool

	paths sync.Map // a *path for each netip.Addr
}

// path is what the probes have found out about the way to a machine.
type path struct {
	carries  atomic.Bool
	first    sync.Once
	probedAt atomic.Pointer[time.Time]
}

// of returns the options for a call, or "". The first calls to a machine block for up to probeWait.
func (o *IPOptions) of(b *Backend) string {
	if to := b.Addr.Addr(); o == nil || !to.Is4() || !o.Direct(to) && !o.carried(b.Addr) {
		return ""
	}
	return o.Naming(b.ID)
}

func (o *IPOptions) carried(to netip.AddrPort) bool {
	known, _ := o.paths.LoadOrStore(to.Addr(), &path{})
	p := known.(*path)
	p.first.Do(func() {
		select {
		case <-o.probe(p, to):
		case <-time.After(probeWait):
		}
	})
	if !p.carries.Load() && time.Since(*p.probedAt.Load()) > probeInterval {
		o.probe(p, to)
	}
	return p.carries.Load()
}

// probe calls nobody in the background. The channel is closed within probeTimeout.
func (o *IPOptions) probe(p *path, to netip.AddrPort) <-chan struct{} {
	p.probedAt.Store(new(time.Now()))
	done := make(chan struct{})
	go func() {
		defer close(done)
		conn, err := dialerWith(o.Naming(0), probeTimeout).Dial("tcp", to.String())
		if err == nil { // The node has no rules.
			_ = conn.Close()
		}
		if err == nil || errors.Is(err, syscall.ECONNREFUSED) {
			p.carries.Store(true)
		}
	}()
	return done
}

// callFailed forgets that a machine has ignored the probes, because it may just be down.
func (o *IPOptions) callFailed(to netip.Addr) {
	if o == nil {
		return
	}
	if p, known := o.paths.Load(to); known && !p.(*path).carries.Load() {
		o.paths.Delete(to)
	}
}

func dialerWith(options string, timeout time.Duration) *net.Dialer {
	if options == "" {
		return &net.Dialer{Timeout: timeout}
	}
	return &net.Dialer{Timeout: timeout, Control: func(_, _ string, raw syscall.RawConn) error {
		if err := setIPOptions(raw, options); !errors.Is(err, syscall.EINVAL) {
			return err
		}
		return nil // The agent isn't root, or lacks CAP_NET_RAW.
	}}
}

func setIPOptions(raw syscall.RawConn, options string) (err error) {
	closed := raw.Control(func(fd uintptr) {
		err = syscall.SetsockoptString(int(fd), syscall.IPPROTO_IP, syscall.IP_OPTIONS, options)
	})
	return cmp.Or(closed, err)
}
