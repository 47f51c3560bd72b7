package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"cube/api"
	"cube/api/rest"
	"cube/internal/local"
)

// headerCaller carries the api.Caller of a request that one server forwards to another.
const headerCaller = "X-Cube-Caller"

// authenticator is middleware that identifies the sender of each request to a server's HTTP API. Only requests with an
// api.Caller reach the next handler.
type authenticator struct {
	serverID string
	self     rest.LocalAgent
	server   leadership
	next     http.Handler
}

func (a *authenticator) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	peer, isLocal := localPeerFrom(r.Context())
	switch {
	case isLocal && r.URL.Path == rest.PathLocalAgent:
		rest.WriteLocalAgent(w, a.self)
	case isLocal:
		a.next.ServeHTTP(w, r.WithContext(api.WithCaller(r.Context(), a.localCaller(peer))))
	case isHealthCheck(r):
		_, _, known := a.server.LeaderInfo()
		rest.WriteHealthStatus(w, known)
	default:
		writeUnauthenticated(w, authenticationRequired())
	}
}

// localCaller includes the server in the subject, because the same UID can be a different person on another machine.
func (a *authenticator) localCaller(peer localPeer) api.Caller {
	return api.Caller{
		Name: peer.name() + "@" + a.self.Name, Subject: fmt.Sprintf("unix:%d@%s", peer.uid, a.serverID),
		Method: api.AuthSocket, From: a.self.Name, Owner: local.IsOwner(peer.uid),
	}
}

func isHealthCheck(r *http.Request) bool {
	return r.Method == http.MethodGet && r.URL.Path == "/v1/health"
}

// authenticateSession identifies the sender of API requests that arrive over a session. A server either names the
// caller it has authenticated or acts on its own behalf. Nodes have no access to the API.
func authenticateSession(sender func(context.Context) (api.Role, string), next http.Handler) http.Handler {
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
			writeUnauthenticated(w, authenticationRequired())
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

// ownersOnly refuses all callers except the owners of a server.
func ownersOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if caller, _ := api.CallerFrom(r.Context()); !caller.Owner {
			rest.WriteError(w, api.Errorf(api.CodeForbidden,
				"%s has no access to this cluster: run the command as root or as the user who started the agent",
				caller.Name))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// authenticationRequired is the response to all missing and invalid credentials, so it reveals nothing about them.
func authenticationRequired() error {
	return api.Errorf(api.CodeUnauthenticated, "authentication required: use the Unix socket on a server")
}

func writeUnauthenticated(w http.ResponseWriter, err error) {
	w.Header().Set("WWW-Authenticate", `Bearer realm="cube"`)
	rest.WriteError(w, err)
}
