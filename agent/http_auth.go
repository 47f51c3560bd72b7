package agent

import (
	"context"
	"encoding/json"
	"net/http"

	"cube/agent/httpapi"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
	"cube/internal/lib/identity"
	"cube/internal/lib/local"
	"cube/internal/lib/signal"
)

// headerCaller carries the api.Caller of a request that one server forwards to another.
const headerCaller = "X-Cube-Caller"

// authenticator is middleware that identifies the sender of each request to a server's HTTP API. Only requests with an
// api.Caller reach the next handler.
type authenticator struct {
	serverID string
	self     rest.LocalAgent
	server   leadership
	tokens   tokenVerifier
	next     http.Handler
	failures identity.Attempts

	anonymousSockets, anonymousEdgeSockets signal.Slots // counted per source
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

func (a *authenticator) localCaller(peer localPeer) api.Caller {
	user := api.LocalUser{Name: peer.name(), UID: peer.uid, Owner: local.IsOwner(peer.uid)}
	return api.LocalCaller(user, a.serverID, a.self.Name)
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
		if role != api.RoleServer || err != nil || caller.Subject == "" {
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
