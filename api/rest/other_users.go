package rest

import (
	"errors"
	"net/http"
	"sync"

	"cube/api"
	"cube/internal/protocol/local"
)

// AllowOtherUsers lets a client created by NewClient fall back to an agent run by an unprivileged user on this machine.
// That agent could be an impostor, so requests that can contain secrets still fail with CodeForbidden. notify is called
// once, with the user's name, before the first request to that agent. Call AllowOtherUsers before using the client.
func (c *Client) AllowOtherUsers(notify func(user string)) {
	d := &dialer{host: c.dialer.host, anyUser: true}
	c.http.Transport = &otherUserTransport{trusted: c.http.Transport, notify: notify,
		untrusted: &http.Transport{DialContext: d.dial, DisableKeepAlives: true}}
}

// otherUserTransport uses separate transports so that a request with secrets can never reuse a connection to an
// untrusted agent.
type otherUserTransport struct {
	trusted, untrusted http.RoundTripper
	notify             func(user string)
	notified           sync.Once
}

func (t *otherUserTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.trusted.RoundTrip(r)
	other, ok := errors.AsType[*local.UntrustedError](err)
	if !ok {
		return resp, err
	}
	if mayContainSecrets(r) {
		return nil, api.Errorf(api.CodeForbidden, "refusing to send a request that may contain secrets: %w", err)
	}
	r = r.Clone(r.Context())
	if r.GetBody != nil { // The first attempt closed the request body.
		r.Body, err = r.GetBody()
		if err != nil {
			return nil, err
		}
	}
	t.notified.Do(func() { t.notify(local.UserName(other.UID)) })
	return t.untrusted.RoundTrip(r)
}

// mayContainSecrets returns false for requests that contain only names and options. New routes are assumed to
// contain secrets until they are listed here.
func mayContainSecrets(r *http.Request) bool {
	if r.Method == http.MethodGet {
		return false
	}
	harmless := http.NewServeMux()
	for _, pattern := range []string{
		"POST /v1/jobs/{name}/stop", "POST /v1/jobs/{name}/purge", "POST /v1/jobs/{name}/scale",
		"POST /v1/jobs/{name}/restart", "POST /v1/jobs/{name}/revert", "POST /v1/jobs/{name}/tag",
		"POST /v1/deployments/{id}", "POST /v1/allocations/{id}/stop", "POST /v1/nodes/{id}/remove",
		"POST /v1/nodes/{id}/eligibility", "POST /v1/nodes/{id}/drain", "POST /v1/nodes/{id}/drain/cancel",
		"POST /v1/volumes/{name}/recover", "POST /v1/routes/adopt", "POST /v1/nodes/{id}/unlock",
		"POST /v1/volumes", "POST /v1/volumes/{name}/delete", "POST /v1/volumes/{name}/release",
		"POST /v1/volumes/{name}/handover", "POST /v1/jobs/{name}/revert/plan",
		"POST /v1/volumes/{name}/move", "POST /v1/volumes/{name}/move/cancel", "POST /v1/namespaces/{name}/quota",
		"POST /v1/secrets/{name}/revert", "DELETE /v1/secrets/{name}", "POST /v1/rebalance/plan",
		"POST /v1/rebalance", "POST /v1/rebalance/cancel", "POST /v1/operator/raft/peers/{id}/remove",
		"POST /v1/operator/raft/recover", "POST /v1/nodes/{id}/recovery",
		"POST /v1/operator/leave", "POST /v1/trust/invitations", "POST /v1/trust/invitations/{id}/revoke",
		"POST /v1/trust/rotate", "POST /v1/access/grants", "POST /v1/access/grants/revoke", "POST /v1/access/tokens",
		"POST /v1/access/tokens/{id}/revoke", "POST /v1/access/invitations", "POST /v1/certificates/{name}/delete",
		"POST /v1/certificates/{name}/renew", "POST /v1/nodes/{id}/edge", "POST /v1/nodes/{id}/rename",
		"POST /v1/volumes/{name}/backups", "POST /v1/volumes/{name}/backups/verify", "POST /v1/volumes/{name}/restore",
		"POST /v1/volumes/{name}/backups/expire", "POST /v1/namespaces/{name}/delete",
		"POST /v1/volumes/{name}/backups/data", "POST /v1/jobs/{name}/maintenance",
	} {
		harmless.Handle(pattern, http.NotFoundHandler())
	}
	_, pattern := harmless.Handler(r)
	return pattern == ""
}
