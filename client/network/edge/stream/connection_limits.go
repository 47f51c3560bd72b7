package stream

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"

	"cube/client/network/edge/shortage"
)

const (
	// maxConnections caps the memory for connections between tasks at about 750 MB.
	maxConnections = 1 << 16
	// connectionCost is the memory that one of them takes, in bytes.
	connectionCost = 12 << 10
)

var errTooManyConnections = errors.New("too many connections")

// connectionLimit returns the maximum number of connections from this node's containers. The limit leaves most of the
// process's file descriptors for visitors. A TCP connection needs two, and a UDP flow needs one. The
// connections can take a quarter of the memory.
func connectionLimit(memory int64) int {
	files := unix.Rlimit{Cur: 1024}
	_ = unix.Getrlimit(unix.RLIMIT_NOFILE, &files)
	return int(min(files.Cur/8, uint64(memory/4/connectionCost), maxConnections))
}

// limit caps the number of connections from containers. A single client may use at most a quarter of the limit.
type limit struct {
	max     int
	sure    int // how many a client gets even if others have used up max
	config  Config
	logging rate.Sometimes

	mu       sync.Mutex // guards the fields below
	total    int
	byClient map[netip.Addr]int
}

// maxContainers is the number of ports of a Linux bridge.
const maxContainers = 1024

// newInternalLimit returns a limit for this node's containers. The edge doesn't know their namespaces, so each
// container gets a small share. These add up to at most half of the limit.
func newInternalLimit(n int, c Config) *limit {
	return &limit{max: n, sure: n / 2 / maxContainers, config: c, logging: rate.Sometimes{Interval: time.Minute},
		byClient: map[netip.Addr]int{}}
}

// acquire counts a connection toward the limit until release is called.
func (l *limit) acquire(client netip.Addr) (release func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	guaranteed := l.byClient[client] < l.sure && l.total < l.max+l.sure*maxContainers
	full := l.total >= l.max && !guaranteed
	if full || l.byClient[client] >= l.max/4 {
		return nil, l.refuse("client", client, "from_client", l.byClient[client], "total", l.total)
	}
	l.total++
	l.byClient[client]++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.total--
		l.byClient[client]--
		if l.byClient[client] == 0 {
			delete(l.byClient, client)
		}
	}, nil
}

// refuse reports that the limit has been reached, and returns the error for that.
func (l *limit) refuse(details ...any) error {
	l.config.Table.Shortages.Record(shortage.Connections)
	l.logging.Do(func() { l.config.Logger.Warn("too many connections, refusing new ones", details...) })
	return errTooManyConnections
}

// Limit wraps l so that its connections count toward the limit for traffic from this node's containers.
func (p *Proxy) Limit(l net.Listener) net.Listener { return limitedListener{l, p.internalTCP} }

type limitedListener struct {
	net.Listener
	limit *limit
}

func (l limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if release, err := l.limit.acquire(ipOf(conn.RemoteAddr())); err == nil {
			return &limitedConn{conn, sync.OnceFunc(release)}, nil
		}
		_ = conn.Close()
	}
}

type limitedConn struct {
	net.Conn
	release func()
}

func (c *limitedConn) Close() error {
	c.release()
	return c.Conn.Close()
}
