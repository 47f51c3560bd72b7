package httpapi

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"cube/api"
	"cube/internal/lib/httpio"
)

const patternExchange = "POST /v1/access/sso/exchange"

func (h *handler) ssoRoutes(service api.SSO) []Route {
	return []Route{{
		Pattern: "GET /v1/access/sso", summary: "List the providers for single sign-on",
		Scope: ScopeCaller, Public: true, Action: "access.sso.list", forwarding: neverForward,
		signature: service.ListSSOProviders,
		handler:   listProviders(service.ListSSOProviders),
	}, {
		Pattern: "POST /v1/access/sso/start", summary: "Begin to sign in with a provider",
		Scope: ScopeCaller, Public: true, Action: "access.sso.start",
		handler: writeBody("", withoutMeta(service.StartSSO)),
	}, {
		Pattern: "POST /v1/access/sso/finish", summary: "Exchange a provider's callback for a token or a code",
		Scope: ScopeCaller, Public: true, Action: "access.sso.finish",
		handler: writeBody("", withoutID(service.FinishSSO)),
	}, {
		Pattern: patternExchange, summary: "Exchange a pipeline's ID token for a token",
		Scope: ScopeCaller, Public: true, Action: "access.sso.exchange",
		handler: writeBody("", withoutID(service.ExchangeIDToken)),
	}}
}

// listProviders doesn't use the read helpers, which would tell strangers the index of the state.
func listProviders(list func(context.Context) ([]api.SSOProvider, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		providers, err := list(r.Context())
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		httpio.WriteJSON(w, http.StatusOK, providers)
	}
}

var publicRoutes = sync.OnceValue(func() []Route {
	return slices.DeleteFunc(Routes(), func(r Route) bool { return !r.Public })
})

// IsPublic reports whether r needs no credentials.
func IsPublic(r *http.Request) bool {
	pattern := r.Method + " " + r.URL.EscapedPath()
	return slices.ContainsFunc(publicRoutes(), func(r Route) bool { return r.Pattern == pattern })
}

// IsExchange reports whether r carries a pipeline's ID token.
func IsExchange(r *http.Request) bool { return r.Method+" "+r.URL.EscapedPath() == patternExchange }
