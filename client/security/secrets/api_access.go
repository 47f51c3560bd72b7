package secrets

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/net/netutil"

	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/protocol/rpc"
)

// apiFiles returns the files of a task with an api block.
func apiFiles(access *rpc.APIAccess) []api.Template {
	return []api.Template{
		{Destination: api.TokenFile, Data: access.Token, ChangeMode: api.ChangeNoop},
		{Destination: api.RootCertificateFile, Data: access.RootCertificate, ChangeMode: api.ChangeNoop},
	}
}

// addAPIEnv adds the variables that a program needs to reach the API. A task's own CUBE_ADDR takes precedence.
func addAPIEnv(env map[string]string, servers []string, secretsDir string) {
	env["CUBE_ADDR"] = cmp.Or(env["CUBE_ADDR"], strings.Join(servers, ","))
	env["CUBE_TOKEN_FILE"] = secretsDir + strings.TrimPrefix(api.TokenFile, api.SecretsDirectory)
	env["CUBE_CACERT"] = secretsDir + strings.TrimPrefix(api.RootCertificateFile, api.SecretsDirectory)
}

// serversFor returns the addresses at which an instance of the driver reaches the servers, and opens the relays that
// those need.
func (s *source) serversFor(driver string, access *rpc.APIAccess) (servers []string) {
	alias := s.cfg.Node.Describe().LoopbackAlias()
	relayed := alias != "" && s.cfg.Relay != nil && !api.TraitsOf(driver).HostNetwork()
	for _, addr := range slices.Concat(s.cfg.Servers(), access.Servers) {
		server, _ := netip.ParseAddrPort(addr)
		if relayed && server.Addr().IsLoopback() {
			addr = netip.AddrPortFrom(netip.MustParseAddr(alias), server.Port()).String()
			if err := s.cfg.Relay.open(addr, server.String()); err != nil {
				s.cfg.Log.Warn("containers may not reach the API: set -bind to a non-loopback address", "error", err)
			}
		}
		if !slices.Contains(servers, addr) {
			servers = append(servers, addr)
		}
	}
	return servers
}

// maxRelayed is the number of connections that a relay serves at once.
const maxRelayed = 1024

// Relay lets containers reach a server that only listens on loopback, as that of 'cube agent -dev' does. It passes TLS
// on unchanged. The zero value is ready to use, and is safe for concurrent use.
type Relay struct {
	mu        sync.Mutex
	listeners map[string]net.Listener
	servers   map[string][]string // by listener; servers on different loopback addresses may have the same port
	closed    bool
	running   sync.WaitGroup
}

// Run closes the relays when ctx is done.
func (r *Relay) Run(ctx context.Context) {
	<-ctx.Done()
	r.mu.Lock()
	r.closed = true
	for _, l := range r.listeners {
		l.Close()
	}
	r.mu.Unlock()
	r.running.Wait()
}

func (r *Relay) open(addr, server string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.listeners == nil {
		r.listeners, r.servers = map[string]net.Listener{}, map[string][]string{}
	}
	if !slices.Contains(r.servers[addr], server) {
		r.servers[addr] = append(r.servers[addr], server)
	}
	if r.closed || r.listeners[addr] != nil {
		return nil
	}
	l, err := (&net.ListenConfig{Control: freeBind}).Listen(context.Background(), "tcp4", addr)
	if err != nil {
		return err
	}
	l = netutil.LimitListener(l, maxRelayed)
	r.listeners[addr] = l
	r.running.Go(func() { r.serve(l, addr) })
	return nil
}

// freeBind lets a socket listen on the alias before the driver has added it to the machine.
func freeBind(_, _ string, c syscall.RawConn) (err error) {
	failed := c.Control(func(fd uintptr) {
		err = syscall.SetsockoptInt(int(fd), syscall.SOL_IP, syscall.IP_FREEBIND, 1)
	})
	return cmp.Or(failed, err)
}

func (r *Relay) serve(l net.Listener, addr string) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		r.mu.Lock()
		servers := r.servers[addr]
		r.mu.Unlock()
		r.running.Go(func() { forward(ctx, conn, servers) })
	}
}

// forward connects conn to the first server that accepts it.
func forward(ctx context.Context, conn net.Conn, servers []string) {
	defer conn.Close()
	for _, server := range servers {
		if upstream, err := new(net.Dialer).DialContext(ctx, "tcp", server); err == nil {
			httpio.Splice(ctx, conn, upstream)
			return
		}
	}
}
