package agent

import (
	"context"
	"net/http"
	"strings"
	"time"

	"cube/agent/httpapi"
	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/identity"
	"cube/internal/lib/signal"
)

// tokenVerifier is the part of the server that validates tokens.
type tokenVerifier interface {
	ClusterID() string
	Authenticate(ctx context.Context, secret string) (api.Token, error)
	AuthenticateCode(ctx context.Context, code string) (api.Token, error)
	TokenValid(id string) bool
	UseToken(id string) error
	RecordRefusal(api.AuditEntry)
}

// serveWithToken serves a request that has an Authorization header.
func (a *authenticator) serveWithToken(w http.ResponseWriter, r *http.Request) {
	scheme, secret, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	r.Header.Del("Authorization") // Other servers only need the caller's identity.
	if !strings.EqualFold(scheme, "Bearer") {
		secret = ""
	}
	authenticate := a.tokens.Authenticate
	if httpapi.IsSignIn(r) {
		authenticate = a.tokens.AuthenticateCode
	}
	token, err := authenticate(r.Context(), strings.TrimSpace(secret))
	if api.CodeOf(err) == api.CodeNoLeader {
		httpio.WriteError(w, err)
		return
	}
	if err != nil || !acceptedFor(r, token) {
		a.recordFailure(r, "invalid token")
		if a.failures.Add(a.source(r), time.Now()) > identity.FreeFailures {
			signal.Pause(r.Context(), identity.FailureDelay)
		}
		writeUnauthenticated(w, api.AuthenticationRequired())
		return
	}
	w.Header().Del("Connection") // see restrictAccess
	ctx, cancel := context.WithCancel(api.WithCaller(r.Context(), token.Caller(a.source(r))))
	defer cancel()
	if !httpapi.IsLogin(r) && !httpapi.IsSignIn(r) && !httpapi.IsLogout(r) { // These requests revoke their own token.
		watch := time.AfterFunc(tokenCheckInterval, func() { a.abortWhenInvalid(ctx, cancel, token.ID) })
		defer watch.Stop()
	}
	a.next.ServeHTTP(w, r.WithContext(ctx))
}

// hasTokenInURL reports whether r has a token in its URL, where proxies and shell histories would record it.
func hasTokenInURL(r *http.Request) bool {
	return identity.ContainsToken(r.URL.Path) || identity.ContainsToken(r.URL.RawQuery)
}
