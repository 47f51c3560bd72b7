package agent

import (
	"net/http"
	"time"

	"cube/api"
	"cube/internal/lib/httpio"
)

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
	if !slots.TryAcquire(source, maxAnonymousSocketsPerSource, maxAnonymousSockets) {
		httpio.WriteError(w, api.Errorf(api.CodeBusy,
			"too many WebSockets are waiting to authenticate: try again later"))
		return
	}
	socket, token, err := httpio.AcceptWebSocket(w, r, socketTokenTimeout)
	slots.Release(source)
	if err != nil {
		a.recordFailure(r, "no credentials")
		return
	}
	r.Header.Set("Authorization", "Bearer "+token)
	socket.Serve(http.HandlerFunc(a.serveWithToken), r)
}
