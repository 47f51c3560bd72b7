package rest

import (
	"context"
	"net"
	"slices"
)

// dialServer connects to the first available server. If all fail, it returns the error for the client's primary
// address.
func (d *dialer) dialServer(ctx context.Context) (_ net.Conn, failure error) {
	others := slices.DeleteFunc(slices.Clone(d.fallbacks), func(addr string) bool { return addr == d.host })
	servers := append([]string{d.host}, others...)
	first := int(d.lastGood.Load())
	for i := range servers {
		pos := (first + i) % len(servers)
		conn, err := dialTLS(ctx, servers[pos], d.tls)
		if err == nil {
			d.lastGood.Store(int32(pos))
			return conn, nil
		}
		if pos == 0 {
			failure = err
		}
	}
	return nil, failure
}
