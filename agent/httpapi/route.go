package httpapi

import (
	"net/http"
	"strings"

	"cube/agent/server"
	"cube/api"
	"cube/api/rest"
)

// Route holds everything about an API endpoint. The router, the access checks, the audit log, forwarding, watches and
// the OpenAPI document all read it. After a change, run 'make generate'.
type Route struct {
	Pattern    string // method and path
	Capability api.Capability
	Scope      Scope
	Action     string // name in the audit log
	Public     bool   // callers with api.AuthNone can use it

	handler    http.Handler // nil if the agent provides it
	forwarding forwarding
	// limited is another capability that reaches a ScopeFiltered endpoint, which decides how much it allows.
	limited api.Capability
	// sensitive marks a read that is recorded in the audit log before it is served. It can't be watched.
	sensitive bool
	// extendsAccess marks a route that browsers can't use, whatever its capability; see deniedToBrowsers.
	extendsAccess bool
	// safeForBrowsers exempts a route from deniedToBrowsers. It must neither reveal nor create a credential.
	safeForBrowsers bool

	// The remaining fields are for the OpenAPI document. A typedHandler provides defaults for signature and body.

	// signature is the function that implements the route. It is only used for reflection. Its first result is the
	// response. Its last argument, apart from api.WriteMeta and api.Query, is the JSON body.
	signature any
	summary   string
	body      bodyKind
	query     string // parameters as NAME or NAME:TYPE; blocking query parameters are added automatically
	media     string // media type of the response; defaults to JSON
	upgrades  bool   // the route switches to another protocol
	// neverBlocks is set if the signature has an api.Query, but the route ignores all of its fields except Stale.
	neverBlocks bool
}

type bodyKind int

const (
	noBody bodyKind = iota
	requiredBody
	optionalBody
	rawBody
)

// returns provides a signature for a route that doesn't correspond to a method of a subsystem.
func returns[T any]() (response T) { return response }

// Scope specifies the namespace in which a caller must have a route's capability.
type Scope int

const (
	// ScopeCluster requires a grant for all namespaces.
	ScopeCluster Scope = iota
	// ScopeName requires the capability in the namespace of the {name} parameter.
	ScopeName
	// ScopeFiltered requires the capability in any namespace. The endpoint must then use api.PermissionsFrom to check
	// the objects that it changes and to filter those that it returns, unless they belong to no namespace.
	ScopeFiltered
	// ScopeCaller only requires authentication.
	ScopeCaller
)

// Query parameters that several routes share; see Route.query.
const (
	pagingParameters         = "limit:integer offset:integer"
	instanceFilterParameters = pagingParameters + " task instance:integer state node sort"
	logParameters            = "stream part tail:integer since follow:boolean timestamps:boolean"
)

// typedHandler is a handler that knows the types of its request and response, so that its Route needn't repeat them.
type typedHandler struct {
	http.HandlerFunc
	signature any
	body      bodyKind
}

// The agent serves these routes itself, behind Guard.
var (
	RouteMetrics = Route{
		Pattern: "GET /v1/metrics", summary: "Get metrics in Prometheus format",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.metrics", forwarding: neverForward,
		signature: returns[string], media: mediaText, query: "node server",
	}
	RouteWatch = Route{
		Pattern: "GET /v1/watch", summary: "Watch API endpoints over a WebSocket",
		Scope: ScopeCaller, Action: "cluster.watch",
		signature: returns[any], upgrades: true,
	}
	RouteReload = Route{
		Pattern: "POST /v1/agent/reload", summary: "Reload this agent's configuration",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "agent.reload",
		signature: returns[rest.ReloadResult],
	}
	RouteProfiles = Route{
		Pattern: "GET /debug/pprof/", summary: "Get Go profiles",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "server.profile",
	}
	RouteMetricsTargets = Route{
		Pattern: "GET /v1/metrics/targets", summary: "List targets for Prometheus",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.metrics",
		signature: returns[[]TargetGroup],
	}
	RouteExecWebSocket = Route{
		Pattern: "GET /v1/allocations/{id}/exec", summary: "Run a command over a WebSocket",
		Capability: api.CapExec, Scope: ScopeFiltered, Action: "instance.exec",
		signature: returns[any], upgrades: true,
	}
)

// Routes describes all API routes.
func Routes() []Route {
	return append(clusterRoutes(), RouteMetrics, RouteMetricsTargets, RouteWatch, RouteExecWebSocket, RouteReload)
}

// clusterRoutes describes the routes that NewHandler serves. They have no server, so they can't serve requests.
func clusterRoutes() []Route { return new(handler).routes(&server.Server{}) }

// parameter returns the name of the route's first parameter, or "" if it has none.
func (r Route) parameter() string {
	_, rest, _ := strings.Cut(r.Pattern, "{")
	name, _, _ := strings.Cut(rest, "}")
	return name
}

// deniedToBrowsers reports whether the route could be used to gain access that outlasts a browser token. Browser tokens
// are more exposed than other tokens, so they expire quickly. These routes would let an attacker get around that limit.
func (r Route) deniedToBrowsers() bool {
	if r.extendsAccess {
		return true
	}
	administrative := r.Capability == api.CapAccess || r.Capability == api.CapOperator
	return administrative && !r.safeForBrowsers
}

// deniedToSSO is like deniedToBrowsers. Access must end soon after the provider has disabled an account. Creating a
// sign-in code is allowed, because that access ends together with the caller's token.
func (r Route) deniedToSSO() bool { return r.deniedToBrowsers() && r.Pattern != patternCodes }

// TargetGroup is an entry in Prometheus' HTTP service discovery format. See
// https://prometheus.io/docs/prometheus/latest/http_sd/.
type TargetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}
