package agent

import (
	"net"
	"net/http"

	"cube/api"
)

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
