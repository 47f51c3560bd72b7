package httpserver

import (
	"context"
	"net"
	"sync"

	"cube/internal/lib/budget"
	"cube/internal/protocol/local"
)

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
	charged := budget.Of(conn)
	charged.Expand(headerExpansion)
	ctx = context.WithValue(charged.Context(ctx), connKey{}, conn)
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
