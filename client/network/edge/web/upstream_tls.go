package web

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"cube/api"
	"cube/client/network/edge/tcpstate"
)

// serverName returns the name to ask the instance for in the TLS handshake, or "" if it doesn't speak TLS.
func (x *exchange) serverName(out *http.Request) string {
	if x.route.Protocol != api.RouteHTTPS {
		return ""
	}
	return cmp.Or(canonicalHost(out.Host), x.route.Host)
}

// startTLS accepts any certificate. Such programs sign their own, and the private network identifies the machine.
func (c *instanceConn) startTLS(ctx context.Context, serverName string, timeout time.Duration) error {
	conn := tls.Client(c.tcp, &tls.Config{ServerName: serverName, InsecureSkipVerify: true})
	c.stream = conn
	c.limit.R = conn
	c.serverName = serverName
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	slowHandshake := time.AfterFunc(instanceWait/2, func() {
		if c.pool.backend.HasAlternative() {
			cancel() // Give up while there is still time to try the other instance.
		} else {
			tcpstate.WhenDead(c.tcp, deadAfter*livenessInterval, cancel)
		}
	})
	defer slowHandshake.Stop()
	err := conn.HandshakeContext(limited)
	if err == nil {
		return nil
	}
	c.close()
	if limited.Err() != nil && ctx.Err() == nil {
		err = os.ErrDeadlineExceeded
	}
	if errors.As(err, new(tls.RecordHeaderError)) {
		return errors.New(`the instance doesn't speak HTTPS: remove protocol = "https" from the route`)
	}
	return fmt.Errorf("%w: TLS handshake: %w", errNotSent, err)
}

// quiet is like socket.quiet, but also finds data that TLS has already taken from the socket.
func (c *instanceConn) quiet() bool {
	if c.serverName != "" {
		_ = c.tcp.SetReadDeadline(time.Unix(1, 0))
		if _, err := c.reader.Peek(1); !errors.Is(err, os.ErrDeadlineExceeded) {
			return false
		}
	}
	return c.socket.quiet()
}
