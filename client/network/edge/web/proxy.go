// Package web is the HTTP and HTTPS reverse proxy of an edge node. It reads routes and certificates from the routing
// table for each request, so a change never interrupts a connection.
package web

import (
	"context"
	"crypto/tls"
	"log"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/mholt/acmez/v3"

	"cube/client/network/edge/table"
	"cube/internal/lib/budget"
	"cube/internal/lib/share"
)

// Config configures a Proxy. Only Table and Budget are required.
type Config struct {
	Table     *table.Table
	Budget    *budget.Budget // for the memory that visitors make the proxy hold
	Logger    hclog.Logger
	HTTPSPort int // the port that HTTP requests are redirected to; if 0, they are not redirected
	// TrustedProxies are the load balancers whose X-Forwarded headers are trusted.
	TrustedProxies []netip.Prefix
	// Apparent, if set, returns the address that a route's "from" judges; see stream.Proxy.Apparent.
	Apparent func(peer, dialed netip.Addr) netip.Addr
}

// Proxy forwards HTTP requests to instances. It is safe for concurrent use.
type Proxy struct {
	config       Config
	log          *limitedLog
	server       *http.Server
	tls          *tls.Config
	fallback     certificate
	clients      *clientConns
	pools        sync.Map // maps *table.Backend to *pool
	buffers      bufferPool
	traffic      traffic
	routes       atomic.Pointer[routeIndex]
	certificates atomic.Pointer[certificateIndex]
	ui           atomic.Pointer[uiTransport]
	uiRequests   share.Pool // that wait for a server's answer, by client
	notReady     atomic.Bool

	indexing    sync.Mutex // held while routes is rebuilt
	rates       rateBuckets
	compressors sync.Pool // idle *gzip.Writer

	mu        sync.Mutex      // synchronizes Serve with Shutdown
	stopping  context.Context // canceled by Shutdown
	stop      context.CancelFunc
	accepting sync.WaitGroup
}

// New returns a proxy that initially reports itself as ready. The caller must call Shutdown.
func New(config Config) *Proxy {
	if config.Logger == nil {
		config.Logger = hclog.NewNullLogger()
	}
	p := &Proxy{config: config, log: &limitedLog{logger: config.Logger}}
	p.stopping, p.stop = context.WithCancel(context.Background())
	p.clients = &clientConns{budget: config.Budget, log: p.log, trusts: p.trusts, all: map[*clientConn]bool{}}
	p.rates.limit = p.affordableEntries(maxRateBuckets, rateBucketBytes)
	p.fallback.load = sync.OnceValues(newFallbackCertificate)
	p.traffic.reset()
	p.tls = &tls.Config{
		GetCertificate: p.certificateFor,
		NextProtos:     []string{"h2", "http/1.1", acmez.ACMETLS1Protocol},
	}
	p.server = &http.Server{
		Handler:           http.HandlerFunc(p.handle),
		ReadHeaderTimeout: headerTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnContext:       p.clients.add,
		ConnState:         p.clients.setState,
		ErrorLog:          log.New(p.log, "", 0),
		Protocols:         new(http.Protocols),
		HTTP2: &http.HTTP2Config{MaxConcurrentStreams: maxStreams, MaxReadFrameSize: maxFrameBytes,
			MaxReceiveBufferPerConnection: maxUnreadBody, WriteByteTimeout: idleTimeout},

		DisableGeneralOptionsHandler: true, // The built-in handler would read a request body without a timeout.
	}
	p.server.Protocols.SetHTTP1(true)
	p.server.Protocols.SetUnencryptedHTTP2(true) // A clientConn has already decrypted it.
	return p
}

// affordableEntries limits the entries of a table that visitors fill, so that it takes at most 1/16 of the budget.
func (p *Proxy) affordableEntries(entries int, entryBytes int64) int {
	return min(entries, int(p.config.Budget.Limit()/16/entryBytes))
}

// Serve serves HTTP/1 and h2c on l, and closes l before it returns. It returns nil as soon as Shutdown is called.
func (p *Proxy) Serve(l net.Listener) error { return p.serve(clientListener{Listener: l}) }

// ServeTLS is like Serve, but serves HTTPS. The listener must return unencrypted connections.
func (p *Proxy) ServeTLS(l net.Listener) error { return p.serve(clientListener{l, p.tls}) }

func (p *Proxy) serve(l clientListener) error {
	p.mu.Lock()
	if p.stopping.Err() != nil {
		p.mu.Unlock()
		_ = l.Close()
		return nil
	}
	p.accepting.Add(1)
	p.mu.Unlock()
	defer p.accepting.Done()
	defer context.AfterFunc(p.stopping, func() { _ = l.Close() })()
	if err := p.server.Serve(l); p.stopping.Err() == nil {
		return err
	}
	return nil
}

// Shutdown closes the listeners and waits for all connections to end, including websockets. The next response on each
// connection asks the client to reconnect, and idle clients get five seconds to send another request. If ctx is done
// first, Shutdown closes the remaining connections and returns ctx.Err().
func (p *Proxy) Shutdown(ctx context.Context) error {
	p.mu.Lock()
	p.stop()
	p.mu.Unlock()
	p.accepting.Wait()
	defer p.closePools()
	defer p.clients.closeAll()

	began := time.Now()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for {
		if time.Since(began) > shutdownGrace {
			p.clients.closeIdleHTTP1(shutdownGrace)
		}
		total, http1 := p.clients.count()
		if total == 0 {
			return nil
		}
		if http1 == 0 {
			// This sends GOAWAY. It has to come last, because it also drops HTTP/1 requests that are just arriving.
			_ = p.server.Shutdown(ctx)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
