package httpserver

import (
	"context"
	"net"
	"net/http"
	"time"

	"cube/internal/lib/budget"
)

const (
	// headerExpansion is what a byte of a request's head can cost, if the head consists of tiny fields.
	headerExpansion = 20
	// refusedBodyWait is how long a refused caller may go on sending. Closing at once could destroy the response.
	refusedBodyWait = time.Second
)

// chargedConn returns the request's connection, or nil if it came over a Unix socket.
func chargedConn(ctx context.Context) *budget.Conn {
	conn, _ := ctx.Value(connKey{}).(net.Conn)
	return budget.Of(conn)
}

// chargeSignedIn moves the connection of a request with a valid token out of the strangers' budget. It then pays for
// the request's head until done is called, but not for the body, which callerLimits counts.
func chargeSignedIn(r *http.Request, signedIn *budget.Budget) (done func()) {
	conn := chargedConn(r.Context())
	conn.Hold(budget.HeaderBytes(r), 0)
	conn.MoveTo(signedIn)
	return func() { conn.Hold(budget.HeaderBytes(r), headerExpansion) }
}

// skipRefusedBody keeps net/http from waiting for the body of a request that was answered without credentials.
func skipRefusedBody(w http.ResponseWriter) {
	if w.Header().Get("Connection") == "close" {
		// This fails if the connection is already closed.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(refusedBodyWait))
	}
}
