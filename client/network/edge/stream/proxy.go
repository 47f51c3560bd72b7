// Package stream forwards TCP connections and UDP datagrams to the instances of a service. Traffic comes either from
// this node's containers (via a service address) or from outside the cluster (via an exposed port).
package stream

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/client/network/edge/refusal"
	"cube/client/network/edge/table"
	"cube/internal/lib/budget"
	"cube/internal/lib/signal"
	"cube/internal/lib/sysmem"
	"cube/internal/model"
)

// errorPause keeps a loop from spinning while the process is out of file descriptors or memory.
const errorPause = 50 * time.Millisecond

var errNoPort = errors.New("service port not found")

// Sockets opens listening sockets. If a previous process handed over a socket with the same name, that socket is
// reused. The results must be of type *net.TCPListener and *net.UDPConn.
type Sockets interface {
	Listen(name, network, address string) (net.Listener, error)
	ListenPacket(name, network, address string) (net.PacketConn, error)
}

// Config configures a Proxy.
type Config struct {
	Table  *table.Table
	Budget *budget.Budget // for the memory that the clients of exposed ports make the proxy hold
	Logger hclog.Logger
	// Hides reports whether a service doesn't exist for a container. It is optional.
	Hides func(netip.Addr, *model.Service) bool
	// CallsFrom takes one of this machine's addresses. It returns the source address that the machine would use if the
	// dialed address were on another machine. It returns the zero value for networks that the machine doesn't share
	// with the other nodes. It is optional.
	CallsFrom func(dialed netip.Addr) netip.Addr
}

// Proxy forwards traffic for any number of sockets. It is safe for concurrent use.
type Proxy struct {
	config  Config
	buffers sync.Pool                             // pool of *buffer
	callers atomic.Pointer[map[netip.Addr]string] // see SetCallers
	// The limits are separate so that a flood of external traffic or spoofed datagrams can't block other traffic.
	internalTCP             *limit
	internalUDP, exposedUDP *flowTable

	refusals  refusal.Counter
	permitsMu sync.Mutex // guards permits and their users
	permits   map[permitKey]*permit

	aborted context.Context // canceled when Shutdown stops waiting
	abort   context.CancelFunc
	running sync.WaitGroup // accept loops and their connections

	mu                sync.Mutex // guards the fields below; ensures that running.Add happens before running.Wait
	shuttingDown      bool
	portErrors        map[string]string
	portErrorsChanged signal.Broadcast
}

// New returns a proxy. The caller must call Shutdown.
func New(c Config) *Proxy {
	n := connectionLimit(sysmem.Limit())
	flows := min(n/2, flowLimit())
	affordableFlows := int(c.Budget.Limit() / 6 / flowBytes) // Exposed flows may hold a sixth of the budget.
	p := &Proxy{
		config:      c,
		permits:     map[permitKey]*permit{},
		buffers:     sync.Pool{New: func() any { return new(buffer) }},
		internalTCP: newInternalLimit(n, c),
		internalUDP: newFlowTable(flows, c),
		exposedUDP:  newFlowTable(min(flows, affordableFlows), c),
	}
	p.aborted, p.abort = context.WithCancel(context.Background())
	return p
}

// Shutdown waits for the open TCP connections to end. If ctx is done first, it resets them and returns ctx.Err(). The
// contexts passed to Expose and ServeNames must already be canceled.
func (p *Proxy) Shutdown(ctx context.Context) error {
	p.mu.Lock()
	p.shuttingDown = true
	p.mu.Unlock()
	defer p.abort()
	stop := context.AfterFunc(ctx, p.abort)
	p.running.Wait()
	if !stop() {
		return ctx.Err()
	}
	return nil
}

// accept accepts connections until l is closed. It calls the open callback for each connection and relays the data if
// the callback succeeds.
func (p *Proxy) accept(l net.Listener, open func(*connection) error) {
	p.mu.Lock()
	if p.shuttingDown {
		p.mu.Unlock()
		return
	}
	p.running.Add(1)
	p.mu.Unlock()
	defer p.running.Done()
	for {
		conn, err := l.Accept()
		switch {
		case err == nil:
			c := &connection{proxy: p, aborted: p.aborted, client: conn.(*net.TCPConn)}
			p.running.Go(func() { c.start(open) })
		case errors.Is(err, net.ErrClosed):
			return
		default:
			time.Sleep(errorPause)
		}
	}
}
