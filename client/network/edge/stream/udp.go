package stream

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/network/edge/table"
	"cube/internal/lib/budget"
)

const (
	// flowTimeout is how long a flow may be idle in both directions. Protocols that keep a NAT session alive send a
	// packet at least every 30 seconds.
	flowTimeout = time.Minute
	// routeInterval is how often a flow's target is checked. A client may reuse its port for another service, and the
	// settings of an exposed port may change.
	routeInterval = time.Second
	// Datagrams are queued while a flow waits for an instance, up to these limits.
	maxQueuedPerFlow = 128
	maxQueuedBytes   = 4 << 20 // per listening socket
)

// udpProxy forwards the datagrams of one listening socket.
type udpProxy struct {
	*Proxy
	conn  *net.UDPConn
	route func(client netip.AddrPort, dialed netip.Addr) (target, error)
	table *flowTable

	flows  sync.Map // flowKey -> *flow
	queued atomic.Int64
	wg     sync.WaitGroup
}

type flowKey struct {
	client netip.AddrPort
	local  netip.Addr
}

// flow pins a client's socket to one instance for as long as that instance is in rotation and healthy.
type flow struct {
	flowKey
	target   target
	owner    flowOwner
	end      func()    // makes way for a new flow with the same key, and closes this one
	routedAt time.Time // only used by udpProxy.serve

	mu        sync.Mutex   // guards the fields below
	instance  *net.UDPConn // nil until an instance is chosen
	queue     [][]byte
	flushed   bool // once set, no more datagrams may be queued
	datagrams int  // forwarded in either direction
	usedAt    time.Time
}

// serve runs until the socket is closed, and then ends all flows.
func (u *udpProxy) serve() {
	defer u.wg.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	requestLocalAddress(u.conn)
	data, control := new(buffer), make([]byte, unix.CmsgSpace(unix.SizeofInet6Pktinfo))
	for {
		n, controlSize, _, client, err := u.conn.ReadMsgUDPAddrPort(data[:], control)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(errorPause)
			continue
		}
		key := flowKey{client, parseLocalAddress(control[:controlSize])}
		if f := u.flowFor(ctx, key); f != nil {
			u.send(f, data[:n])
		}
	}
}

// flowFor finds or starts a flow. It returns nil if the datagram must be dropped.
func (u *udpProxy) flowFor(ctx context.Context, key flowKey) *flow {
	value, _ := u.flows.Load(key)
	known, _ := value.(*flow)
	if known != nil && time.Since(known.routedAt) < routeInterval {
		return known
	}
	t, err := u.route(key.client, key.local)
	if err != nil {
		return nil
	}
	if known != nil && known.target == t {
		known.routedAt = time.Now()
		return known
	}
	f := &flow{flowKey: key, target: t, owner: u.ownerOf(key, t), routedAt: time.Now()}
	ctx, cancel := context.WithCancel(ctx)
	f.end = func() {
		u.flows.CompareAndDelete(key, f)
		cancel()
	}
	evicted, err := u.table.add(f)
	if err != nil {
		cancel()
		return nil
	}
	for _, idle := range evicted {
		idle.end()
	}
	u.flows.Store(key, f)
	u.wg.Go(func() {
		defer u.table.remove(f)
		defer f.end()
		u.run(ctx, f)
	})
	return f
}

// ownerOf charges a flow to its caller's namespace, or for an exposed port, to the service's.
func (u *udpProxy) ownerOf(key flowKey, t target) flowOwner {
	if !t.caller.IsValid() {
		client := plain(key.client.Addr())
		return flowOwner{namespace: api.ServiceNamespace(t.service), client: budget.Network(client)}
	}
	owner := flowOwner{client: t.caller} // The node's own programs have no namespace.
	if callers := u.callers.Load(); callers != nil && (*callers)[t.caller] != "" {
		owner.namespace = api.ServiceNamespace((*callers)[t.caller])
	}
	return owner
}

// touch notes a datagram in either direction. f.mu must be held.
func (f *flow) touch() {
	f.datagrams++
	f.usedAt = time.Now()
	_ = f.instance.SetReadDeadline(f.usedAt.Add(flowTimeout))
}

func (u *udpProxy) send(f *flow, datagram []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.instance != nil:
		f.write(datagram)
	case !f.flushed && len(f.queue) < maxQueuedPerFlow && u.queued.Load() < maxQueuedBytes:
		u.queued.Add(int64(len(datagram)))
		f.queue = append(f.queue, slices.Clone(datagram))
	}
}

// write sends a datagram to the instance. It drops the datagram if the socket's buffer is full, because waiting would
// block all other flows.
func (f *flow) write(datagram []byte) {
	f.touch()
	raw, err := f.instance.SyscallConn()
	if err == nil {
		_ = raw.Control(func(fd uintptr) { _, err = unix.Write(int(fd), datagram) })
	}
	if errors.Is(err, unix.ECONNREFUSED) {
		_ = f.instance.Close() // The kernel reports the error only once, so close the socket to notify the reader.
	}
}

// flush sends the queued datagrams to instance, or drops them if it is nil.
func (u *udpProxy) flush(f *flow, instance *net.UDPConn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.instance = instance
	f.flushed = true
	for _, datagram := range f.queue {
		u.queued.Add(-int64(len(datagram)))
		if instance != nil {
			f.write(datagram)
		}
	}
	f.queue = nil
}

// run chooses the instance and forwards its replies.
func (u *udpProxy) run(ctx context.Context, f *flow) {
	// After detach is called, the client's next datagram starts a new flow, but this flow still delivers any
	// outstanding replies.
	detach := func() { u.flows.CompareAndDelete(f.flowKey, f) }
	revoked, release, err := u.authorize(ctx, f.target)
	if err != nil {
		u.flush(f, nil)
		return
	}
	defer release()
	var instance *net.UDPConn
	backend, err := u.connect(ctx, f.target, func(b *table.Backend, _ api.ServicePort) (err error) {
		instance, err = b.DialUDP()
		return err
	})
	if err == nil && revoked.Err() != nil {
		_ = instance.Close() // The queued datagrams must not arrive.
	}
	u.flush(f, instance)
	if err != nil {
		return
	}
	defer backend.Release()
	defer instance.Close()
	defer context.AfterFunc(ctx, func() { _ = instance.Close() })()
	defer context.AfterFunc(revoked, func() { _ = instance.Close() })()
	defer context.AfterFunc(backend.Removed(), detach)()
	if unhealthy := backend.Unhealthy(); unhealthy.Err() == nil {
		defer context.AfterFunc(unhealthy, detach)()
	} else {
		defer time.AfterFunc(holdTime, detach).Stop() // This backend was a last resort, so choose again soon.
	}
	err = u.relayReplies(f, instance)
	closedByProxy := ctx.Err() != nil || revoked.Err() != nil
	if !closedByProxy && !errors.Is(err, os.ErrDeadlineExceeded) {
		backend.Eject()
	}
}

func (u *udpProxy) relayReplies(f *flow, instance *net.UDPConn) error {
	r := u.newReader(instance)
	defer r.release()
	control := sendFrom(f.local)
	_ = instance.SetReadDeadline(time.Now().Add(flowTimeout))
	for {
		datagram, err := r.next()
		if err != nil {
			return err
		}
		f.mu.Lock()
		f.touch()
		f.mu.Unlock()
		_, _, _ = u.conn.WriteMsgUDPAddrPort(datagram, control, f.client)
	}
}
