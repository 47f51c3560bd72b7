package agent

import (
	"net/http"
	"strings"
	"time"

	"cube/agent/server"
	"cube/api"
	"cube/api/rest"
	"cube/internal/signal"
)

// proxy sends all requests to the server that the client is connected to.
type proxy struct {
	current func() (http.RoundTripper, bool)
	changed func() <-chan struct{} // closed when the connection changes
	servers func() []string        // known servers, for the error message
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	timeout := server.LeaderWait
	if r.URL.Path == "/v1/health" {
		timeout = time.Duration(0) // health checks should fail fast
	}
	answered := signal.Retry(r.Context(), timeout, p.changed, func() (done, attempted bool) {
		rt, connected := p.current()
		return connected && p.forward(w, r, rt), connected
	})
	if !answered {
		rest.WriteError(w, p.disconnected())
	}
}

func (p *proxy) disconnected() error {
	known := p.servers()
	if len(known) == 0 {
		return api.Errorf(api.CodeUnavailable,
			"no known servers: check that a server is running and that -join points to it")
	}
	return api.Errorf(api.CodeUnavailable, "this client is not connected to a server. Retrying: %s",
		strings.Join(known, ", "))
}

// forward sends the request through rt and copies the response to w. If a GET request fails and can be retried, it
// returns false and does not write to w.
func (p *proxy) forward(w http.ResponseWriter, r *http.Request, rt http.RoundTripper) bool {
	body := &senderBody{ReadCloser: r.Body}
	resp, err := rt.RoundTrip(outgoingRequest(r, body))
	if err != nil {
		if readErr := body.readErr.Load(); readErr != nil {
			rest.WriteError(w, bodyError(*readErr))
			return true
		}
		abortIfGone(r)
		if r.Method == http.MethodGet {
			return false
		}
		rest.WriteError(w, api.Errorf(api.CodeUnknown,
			"the connection to the server was lost: the request may or may not have been applied (%w)", err))
		return true
	}
	defer resp.Body.Close()
	copyResponse(w, r, resp)
	return true
}
