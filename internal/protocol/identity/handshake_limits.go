package identity

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"runtime"
	"time"
)

const (
	// maxCertificateBytes limits what a peer sends after its hello. The chain after ten rotations takes less than half.
	maxCertificateBytes = 16 << 10
	// certificateExpansion is how many bytes of memory one byte of a certificate can cost. In the worst case, two bytes
	// are parsed into a URL struct.
	certificateExpansion = 80
)

var errLargeCertificate = errors.New("the peer's certificates are too large")

// Acceptor performs the server side of TLS handshakes. It is safe for concurrent use.
//
// When a server fails, thousands of nodes connect to the others at once. These handshakes must not starve Raft, so the
// handshakes for each protocol can use at most half of the CPUs. The limits are separate so that servers never queue
// behind clients. It doesn't limit the number of handshakes; package budget does.
type Acceptor struct {
	configs map[string]*tls.Config     // by protocol
	cpus    map[string]*handshakeQueue // by protocol
}

// NewAcceptor returns an Acceptor that presents the given credentials.
func NewAcceptor(c *Credentials) *Acceptor {
	a := &Acceptor{configs: map[string]*tls.Config{}, cpus: map[string]*handshakeQueue{}}
	for _, protocol := range []string{ProtocolClient, ProtocolServer, ProtocolJoin, ProtocolHTTP, ProtocolGeneration,
		ProtocolLease} {
		a.configs[protocol] = c.ServerTLS(protocol)
		a.cpus[protocol] = &handshakeQueue{free: max(1, runtime.GOMAXPROCS(0)/2)}
	}
	return a
}

// Accept performs the handshake, or closes conn if that fails. The caller is responsible for verifying the peer.
func (a *Acceptor) Accept(ctx context.Context, conn net.Conn) (*Conn, error) {
	limited := &throttledConn{Conn: conn}
	defer limited.unthrottle()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Nodes get the longer nodeHandshakeTimeout, so the timer is stopped once the peer asks for ProtocolClient.
	shortTimeout := time.AfterFunc(handshakeTimeout, cancel)
	defer shortTimeout.Stop()
	config := baseTLS("")
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		offered := hello.SupportedProtos
		if len(offered) == 0 { // Many HTTP libraries name no protocol.
			offered = []string{ProtocolHTTP}
		}
		for _, protocol := range offered {
			if config := a.configs[protocol]; config != nil {
				if protocol == ProtocolClient {
					shortTimeout.Stop()
				}
				if charged, ok := conn.(interface{ Expand(int64) }); ok && protocol != ProtocolHTTP {
					charged.Expand(certificateExpansion) // see budget.Conn
				}
				return config, limited.throttle(hello.Context(), a.cpus[protocol])
			}
		}
		return nil, errors.New("the peer did not request a supported protocol (ALPN)")
	}
	return handshake(ctx, tls.Server(limited, config), nodeHandshakeTimeout)
}

// throttledConn holds a semaphore during a handshake, except while it is waiting for the network. A slow peer therefore
// can't delay anyone else.
type throttledConn struct {
	net.Conn
	cpus *handshakeQueue // nil unless the connection holds the semaphore
	ctx  context.Context // canceled when the handshake ends; nil until the semaphore is first acquired

	received int // bytes after the hello
}

// NetConn returns the underlying connection.
func (c *throttledConn) NetConn() net.Conn { return c.Conn }

func (c *throttledConn) throttle(ctx context.Context, cpus *handshakeQueue) error {
	if err := cpus.acquire(ctx, c.ctx != nil); err != nil {
		return err
	}
	c.cpus = cpus
	c.ctx = ctx
	return nil
}

func (c *throttledConn) unthrottle() {
	if c.cpus != nil {
		c.cpus.release()
		c.cpus = nil
	}
}

// Read releases the semaphore while it blocks. Write doesn't need to release it, because a handshake fits in the
// socket's buffer.
func (c *throttledConn) Read(p []byte) (int, error) {
	cpus := c.cpus
	if cpus == nil {
		return c.Conn.Read(p)
	}
	c.unthrottle()
	n, err := c.Conn.Read(p)
	if err != nil {
		return n, err
	}
	c.received += n
	if c.received > maxCertificateBytes {
		return 0, errLargeCertificate
	}
	return n, c.throttle(c.ctx, cpus)
}
