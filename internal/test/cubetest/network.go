package cubetest

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/hashicorp/memberlist"

	"cube/api/rest"
	"cube/internal/protocol/local"
	"cube/internal/test/memnet"
)

// socketPortOffset maps a Unix socket to a memnet port, so that the socket closes when its host goes down.
const socketPortOffset = 10000

// host implements the agent's network on a memnet host.
type host struct {
	*memnet.Host
	// Most tests aren't about joining, so their agents can use each other's sockets as if they shared a machine. A
	// remote agent has no such access and must be accepted explicitly.
	remote bool
}

func (h host) DefaultAddress() (string, string) { return h.IP(), "" }
func (h host) CheckGossipPort(string) error     { return nil }
func (h host) Gossip(addr string) (memberlist.NodeAwareTransport, error) {
	return h.Host.Transport(addr)
}

func (h host) ListenLocal(addr string) (net.Listener, error) {
	l, err := h.Listen(socketAddress(addr))
	if err != nil {
		return nil, err
	}
	return socket{l}, nil
}

func (h host) DialLocal(ctx context.Context, addr string) (net.Conn, error) {
	if h.remote && !strings.HasPrefix(addr, h.IP()+":") {
		return nil, local.ErrNoSocket
	}
	return h.Dial(ctx, socketAddress(addr))
}

func socketAddress(addr string) string {
	a := netip.MustParseAddrPort(addr)
	return netip.AddrPortFrom(a.Addr(), a.Port()+socketPortOffset).String()
}

// socket is an in-memory Unix socket. Connections come from root, unless they are made by Agent.UserAPI.
type socket struct{ net.Listener }

func (s socket) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return socketConn{conn}, nil
}

type socketConn struct{ net.Conn }

// The in-memory network has no users, so connections from userHost are attributed to the user UserUID.
const (
	UserUID  = 61234
	userHost = "10.9.9.9"
)

func (c socketConn) PeerUID() int {
	if strings.HasPrefix(c.RemoteAddr().String(), userHost+":") {
		return UserUID
	}
	return 0
}

// UserAPI returns a client that connects to a server's socket as an unprivileged user.
func (a *Agent) UserAPI() *rest.Client {
	return rest.NewTransportClient(&http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return a.net.Host(userHost).Dial(ctx, socketAddress(a.IP+":5555"))
		}})
}

// dialAPI connects to the agent's socket as root. For a client-only agent, it connects to the socket of the client's
// current server, as the CLI does if both run on the same machine.
func (a *Agent) dialAPI(ctx context.Context, _, _ string) (net.Conn, error) {
	from := a.net.Host(a.IP)
	conn, err := from.Dial(ctx, socketAddress(a.IP+":5555"))
	if err != nil || a.cfg.Server.Enabled {
		return conn, err
	}
	defer conn.Close()
	described, err := rest.ReadLocalAgent(conn)
	if err != nil {
		return nil, err
	}
	return from.Dial(ctx, socketAddress(described.Servers[0]))
}
