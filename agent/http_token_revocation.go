package agent

import (
	"context"
	"net"
	"net/http"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

// tokenCheckInterval is how often the token of an in-flight request is revalidated.
const tokenCheckInterval = time.Second

// abortWhenInvalid aborts a request once its token is revoked or expires. It closes the connection, because canceling
// the context wouldn't interrupt a slow upload or download.
func (a *authenticator) abortWhenInvalid(ctx context.Context, cancel context.CancelFunc, id string) {
	for a.tokens.TokenValid(id) {
		if !signal.Pause(ctx, tokenCheckInterval) {
			return
		}
	}
	if conn, ok := ctx.Value(connKey{}).(net.Conn); ok {
		conn.Close()
	}
	cancel()
}

// recheckToken validates the token again on the server that ultimately handles the request; see Server.UseToken.
func recheckToken(tokens tokenVerifier, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if caller, _ := api.CallerFrom(r.Context()); caller.Method == api.AuthToken {
			if err := tokens.UseToken(caller.TokenID); err != nil {
				tokens.RecordRefusal(api.NewAuditEntry(caller, "authenticate", ""))
				writeUnauthenticated(w, err)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}
