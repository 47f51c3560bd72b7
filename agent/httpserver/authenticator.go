package httpserver

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"cube/agent/httpapi"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/budget"
	"cube/internal/lib/httpio"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/local"
)

// headerCaller carries the api.Caller of a request that one server forwards to another.
const headerCaller = "X-Cube-Caller"

// authenticator is middleware that identifies the sender of each request to a server's HTTP API. Only requests with an
// api.Caller reach the next handler.
type authenticator struct {
	serverID string
	self     rest.LocalAgent
	server   replica.LeaderSource
	tokens   tokenVerifier
	signedIn *budget.Budget
	next     http.Handler
	failures identity.Attempts

	publicRequests, publicEdgeRequests     identity.Attempts
	anonymousSockets, anonymousEdgeSockets share.Pool // counted per source
}

func (a *authenticator) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	peer, isLocal := localPeerFrom(r.Context())
	switch {
	case isLocal && r.URL.Path == rest.PathLocalAgent:
		self := a.self
		self.Cluster = a.tokens.ClusterID()
		httpio.WriteJSON(w, http.StatusOK, self)
	case httpapi.IsWebSocket(r):
		a.serveWebSocket(w, r)
	case httpapi.IsPublic(r):
		a.servePublic(w, r)
	case len(r.Header["Authorization"]) > 0:
		a.serveWithToken(w, r)
	case isLocal:
		a.next.ServeHTTP(w, r.WithContext(api.WithCaller(r.Context(), a.localCaller(peer))))
	case isHealthCheck(r):
		_, _, known := a.server.LeaderInfo()
		httpapi.WriteHealthStatus(w, known)
	default:
		a.recordFailure(r, "no credentials")
		writeUnauthenticated(w, api.AuthenticationRequired())
	}
}

// Limits for the requests that need no credentials.
const (
	publicRequestsPerMinute = 240      // from one source, which may be an office or a pool of CI runners
	maxPublicBytes          = 64 << 10 // an ID token with hundreds of groups fits
)

// servePublic serves a route that needs no credentials. It ignores them, so that the limits apply to everybody.
func (a *authenticator) servePublic(w http.ResponseWriter, r *http.Request) {
	network, requests := a.source(r), &a.publicRequests
	if ip, err := netip.ParseAddr(network); err == nil && ip.Is6() {
		network = netip.PrefixFrom(ip, 64).Masked().String() // One machine can use a whole /64.
	}
	if cameThroughEdge(r) { // Count these separately, so that the internet can't lock out users who connect directly.
		if httpapi.IsExchange(r) { // see acceptedFor
			writeUnauthenticated(w, api.AuthenticationRequired())
			return
		}
		requests = &a.publicEdgeRequests
	}
	if requests.Add(network, time.Now()) > publicRequestsPerMinute {
		w.Header().Set("Retry-After", "60")
		httpio.WriteError(w, api.Errorf(api.CodeBusy, "too many sign-ins from your address: try again in a minute"))
		return
	}
	r.Header.Del("Authorization")
	r.Body = http.MaxBytesReader(w, r.Body, maxPublicBytes)
	caller := api.Caller{Subject: "anonymous:" + network, Method: api.AuthNone, From: a.source(r)}
	a.next.ServeHTTP(w, r.WithContext(api.WithCaller(r.Context(), caller)))
}

func (a *authenticator) localCaller(peer localPeer) api.Caller {
	user := model.LocalUser{Name: peer.name(), UID: peer.uid, Owner: local.IsOwner(peer.uid)}
	return model.LocalCaller(user, a.serverID, a.self.Name)
}

func isHealthCheck(r *http.Request) bool {
	return r.Method == http.MethodGet && r.URL.Path == "/v1/health"
}

// authenticateSession identifies the sender of API requests that arrive over a session. The sending server either acts
// on behalf of a caller it has authenticated or on its own behalf. Nodes have no access to the API.
func authenticateSession(sender func(context.Context) (api.Role, string), record func(api.AuditEntry),
	next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		role, id := sender(r.Context())
		var caller api.Caller
		var err error
		if forwarded := r.Header.Get(headerCaller); forwarded != "" {
			err = json.Unmarshal([]byte(forwarded), &caller)
		} else {
			caller = api.Caller{Name: "server/" + id, Subject: "server:" + id, Method: api.AuthCertificate, Owner: true}
		}
		hasCaller := err == nil && caller.Subject != ""
		if role != api.RoleServer || !hasCaller {
			record(api.AuditEntry{Who: string(role) + "/" + id, Method: api.AuthCertificate, Action: "authenticate",
				Detail: "API request without a user"})
			writeUnauthenticated(w, api.AuthenticationRequired())
			return
		}
		next.ServeHTTP(w, r.WithContext(api.WithCaller(r.Context(), caller)))
	})
}

// setCallerHeader prepares a request for forwarding. It sets the header even if there is no caller, so that the
// receiver never mistakes the request for this server's own.
func setCallerHeader(r *http.Request) {
	caller, _ := api.CallerFrom(r.Context())
	encoded, _ := json.Marshal(caller) // Strings and booleans can always be encoded.
	r.Header.Set(headerCaller, string(encoded))
}

func writeUnauthenticated(w http.ResponseWriter, err error) {
	w.Header().Set("WWW-Authenticate", `Bearer realm="cube"`)
	httpio.WriteError(w, err)
}

// recordFailure adds a failed authentication to the audit log. The entry contains no sender-controlled data, so
// repeated failures are merged into one line.
func (a *authenticator) recordFailure(r *http.Request, detail string) {
	a.tokens.RecordRefusal(api.AuditEntry{Action: "authenticate", From: a.source(r), Detail: detail})
}

// source returns the value for api.Caller.From.
func (a *authenticator) source(r *http.Request) string {
	if _, isLocal := localPeerFrom(r.Context()); isLocal {
		return a.self.Name
	}
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return host
}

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
		writeUnauthenticated(w, cmp.Or(err, api.AuthenticationRequired()))
		return
	}
	w.Header().Del("Connection") // see restrictAccess
	defer chargeSignedIn(r, a.signedIn)()
	ctx, cancel := context.WithCancel(api.WithCaller(r.Context(), token.Caller(a.source(r))))
	defer cancel()
	revokesOwnToken := httpapi.IsLogin(r) || httpapi.IsSignIn(r) || httpapi.IsLogout(r)
	if !revokesOwnToken {
		watch := time.AfterFunc(tokenCheckInterval, func() { a.abortWhenInvalid(ctx, cancel, token.ID) })
		defer watch.Stop()
	}
	a.next.ServeHTTP(w, r.WithContext(ctx))
}

// hasTokenInURL reports whether r has a token in its URL, where proxies and shell histories would record it.
func hasTokenInURL(r *http.Request) bool {
	return identity.ContainsToken(r.URL.Path) || identity.ContainsToken(r.URL.RawQuery)
}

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

// Limits for WebSockets that haven't sent their token yet. Browsers send the token right away, so they hold a slot only
// briefly.
const (
	maxAnonymousSockets          = 512
	maxAnonymousSocketsPerSource = 128
	socketTokenTimeout           = 5 * time.Second // matches the timeout for request headers
)

// serveWebSocket serves a WebSocket as if the token in its first message had been in the Authorization header.
func (a *authenticator) serveWebSocket(w http.ResponseWriter, r *http.Request) {
	source, slots := a.source(r), &a.anonymousSockets
	if cameThroughEdge(r) { // Traffic from the internet must not lock out users who connect directly.
		slots = &a.anonymousEdgeSockets
	}
	if !slots.Take(source, 1, share.Fixed(maxAnonymousSocketsPerSource, maxAnonymousSockets)) {
		httpio.WriteError(w, api.Errorf(api.CodeBusy,
			"too many WebSockets are waiting to authenticate: try again later"))
		return
	}
	socket, token, err := httpio.AcceptWebSocket(w, r, socketTokenTimeout)
	slots.Release(source, 1)
	if err != nil {
		a.recordFailure(r, "no credentials")
		return
	}
	r.Header.Set("Authorization", "Bearer "+token)
	socket.Serve(http.HandlerFunc(a.serveWithToken), r)
}
