package rest

import (
	"errors"
	"net/http"
	"sync"

	"cube/api"
	"cube/internal/lib/local"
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
	if r = r.Clone(r.Context()); r.GetBody != nil { // The first attempt closed the request body.
		if r.Body, err = r.GetBody(); err != nil {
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
	for _, route := range []Route{
		routeStopJob, routePurgeJob, routeScaleJob, routeRestartJob, routeRevertJob, routeTagJob, routeChangeDeployment,
		routeStopAlloc, routeRemoveNode, routeEligibility, routeDrain, routeCancelDrain, routeCreateVolume,
		routeDeleteVolume, routeReleaseVolume, routeMoveVolume, routeCancelMove, routeSetQuota, routeRevertSecret,
		routeDeleteSecret, routePlanRebalance, routeBeginRebalance, routeCancelRebalance, routeRemovePeer, routeLeave,
		routeInvite, routeUninvite, routeRotateRoot, routeGrant, routeRevoke, routeCreateToken, routeRevokeToken,
		routeInviteUser, routeDeleteCert, routeRenewCert, routeAllowEdge,
	} {
		harmless.Handle(route.Pattern, http.NotFoundHandler())
	}
	_, pattern := harmless.Handler(r)
	return pattern == ""
}
