package web

import (
	"errors"
	"net/http"
	"time"

	"cube/api"
	"cube/client/network/edge/outcome"
	"cube/internal/lib/budget"
	"cube/internal/protocol/rpc"
)

// abandonedAfter is how long a visitor must have waited for leaving to count as a failure. Browsers cancel requests
// all the time. It is just below the shortest timeout that monitors tend to have.
const abandonedAfter = 1900 * time.Millisecond

// recordOutcome records what the visitor gets. Redirects and the edge's own 4xx say nothing about the instances.
func (x *exchange) recordOutcome(pattern string, status int, now time.Time) {
	result := x.outcome(status, now)
	if result == "" {
		return
	}
	visitor := budget.Network(x.clientAddress())
	x.proxy.config.Table.Outcomes.Record(outcome.Request{
		Route:       rpc.RouteKey{Service: x.route.Service, Pattern: pattern},
		Outcome:     result,
		Version:     x.version,
		Fingerprint: outcome.FingerprintOf(visitor, x.in.Method, pattern, x.rest, x.in.URL.RawQuery),
		Headers:     outcome.HashHeaders(x.in.Header),
		HasBody:     x.in.ContentLength != 0,
		Odd:         isOdd(x.in.Method, status),
		FrontPage:   x.in.Method == http.MethodGet && len(x.rest) <= len("/") && x.in.URL.RawQuery == "",
	}, now)
}

// isOdd reports whether a request is so unusual that even a working program may fail it.
func isOdd(method string, status int) bool {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
		return status == http.StatusNotImplemented || status == http.StatusHTTPVersionNotSupported
	}
	return true
}

func (x *exchange) outcome(status int, now time.Time) api.RequestOutcome {
	if x.response.source != nil && x.failure == nil {
		switch {
		case status >= http.StatusInternalServerError:
			return api.OutcomeError
		case status >= http.StatusBadRequest:
			return api.OutcomeRejected
		}
		return api.OutcomeServed
	}
	left := x.in.Context().Err() != nil
	switch {
	case status < http.StatusInternalServerError, left && now.Sub(x.started) < abandonedAfter:
		return ""
	case x.failure == nil:
		return api.OutcomeEdgeRefused
	case x.unreachable:
		return api.OutcomeUnreachable
	case errors.Is(x.failure, errUnavailable) && !errors.Is(x.failure, errNoResponse): // no instance was reached
		return api.OutcomeNoInstance
	case left:
		return api.OutcomeAbandoned
	}
	return api.OutcomeNoAnswer
}
