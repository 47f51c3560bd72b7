package agent

import (
	"context"
	"net"
	"sync"

	"cube/internal/lib/local"
)

// listenLocal opens the Unix sockets for the HTTP API. The first socket is named after the HTTP address. Servers open
// additional sockets named after their RPC addresses, because other agents only know those addresses.
func (a *Agent) listenLocal() error {
	addrs := []string{a.http.Addr().String()}
	if a.rpc != nil {
		addrs = append(addrs, a.rpc.Addr().String())
		if !net.ParseIP(a.cfg.Advertise).Equal(net.ParseIP(a.cfg.Bind)) && !net.ParseIP(a.cfg.Bind).IsUnspecified() {
			addrs = append(addrs, a.advertised(a.rpc))
		}
	}
	for _, addr := range addrs {
		l, err := a.cfg.Network.ListenLocal(addr)
		if err != nil {
			return err
		}
		a.sockets = append(a.sockets, l)
	}
	return nil
}

// localPeer is the user at the other end of a Unix socket.
type localPeer struct {
	uid  int
	name func() string // looked up at most once per connection
}

type (
	localPeerKey struct{}
	connKey      struct{}
)

// withConnection adds conn and its local user, if any, to ctx. It is used as http.Server.ConnContext.
func withConnection(ctx context.Context, conn net.Conn) context.Context {
	ctx = context.WithValue(ctx, connKey{}, conn)
	uid, ok := local.PeerUID(conn)
	if !ok {
		return ctx
	}
	name := sync.OnceValue(func() string { return local.UserName(uid) })
	return context.WithValue(ctx, localPeerKey{}, localPeer{uid, name})
}

func localPeerFrom(ctx context.Context) (localPeer, bool) {
	peer, ok := ctx.Value(localPeerKey{}).(localPeer)
	return peer, ok
}
