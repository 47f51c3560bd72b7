package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Route makes a task reachable over HTTP from outside the cluster.
type Route struct {
	Host string // required; in lower case; "*.example.com" matches one additional label; see also PublicIPHost
	Path string `json:",omitempty"` // path prefix such as "/shop", matched by segment; "" matches all
	Port string `json:",omitempty"` // port label; "" only for redirects

	Protocol string `json:",omitempty"` // backend protocol: RouteH2C, RouteHTTPS, or "" for HTTP/1.1
	TLS      string `json:",omitempty"` // RouteTLSOff, the name of a certificate, or "" to get one automatically
	Strip    bool   `json:",omitempty"` // remove Path from the request and send it in X-Forwarded-Prefix
	Sticky   bool   `json:",omitempty"` // use a cookie to pin each client to one instance
	// Canary is the percentage of requests that canaries receive until they are promoted. If it is nil, canaries are
	// treated like all other instances.
	Canary   *float64 `json:",omitempty"`
	Redirect string   `json:",omitempty"` // URL to redirect to; the rest of the path and the query are appended

	// Headers are set on responses, and RequestHeaders on requests. An empty value removes the header.
	Headers        map[string]string `json:",omitempty"`
	RequestHeaders map[string]string `json:",omitempty"`

	Timeout   time.Duration `json:",omitempty"` // how long to wait for a response to start; 0 is DefaultRouteTimeout
	Password  string        `json:",omitempty"` // a SecretPlaceholder, never the password itself
	From      []string      `json:",omitempty"` // networks that may send requests, as in Expose.From
	RateLimit string        `json:",omitempty"` // for each client address and edge, such as "600/m"; see Rate
	Compress  bool          `json:",omitempty"` // compress responses
	AccessLog bool          `json:",omitempty"` // the edges keep the latest requests

	// Auth names a gateway that decides who may enter, such as "sso:4180/oauth2/auth".
	Auth        string   `json:",omitempty"`
	AuthHeaders []string `json:",omitempty"` // copied from the gateway's answer to the request
}

// DefaultRouteTimeout is long enough for exports and long polls. Edges notice a dead machine much sooner.
const DefaultRouteTimeout = 5 * time.Minute

// Values for the fields of Route.
const (
	RouteH2C    = "h2c"   // HTTP/2 without TLS, as used by gRPC
	RouteHTTPS  = "https" // HTTP/1.1 over TLS, with any certificate
	RouteTLSOff = "off"

	// The defaults are stored as empty strings.
	routeHTTP    = "http"
	routeTLSAuto = "auto"
)

// NewRoute returns the route for a pattern such as "example.com/shop". It does not validate the pattern.
func NewRoute(pattern string) Route {
	host, _, _ := strings.Cut(pattern, "/")
	return Route{Host: CanonicalHost(host), Path: strings.TrimRight(pattern[len(host):], "/")}
}

// Pattern returns the route's label in the task file, such as "example.com/shop".
func (r *Route) Pattern() string { return r.Host + r.Path }

// UsesTLS reports whether the route is meant to have a certificate.
func (r *Route) UsesTLS() bool { return r.TLS != RouteTLSOff && r.Host != PublicIPHost }

// Block returns the header of the route's block, for use in FieldError.Path.
func (r *Route) Block() string { return fmt.Sprintf("route %.512q", r.Pattern()) }

func (t *Task) canonicalizeRoutes() {
	port := onlyLabel(t.tcpPorts())
	for i := range t.Routes {
		r := &t.Routes[i]
		r.Host = CanonicalHost(r.Host)
		r.Path = strings.TrimRight(r.Path, "/")
		r.Protocol = omitDefault(r.Protocol, routeHTTP)
		r.TLS = omitDefault(r.TLS, routeTLSAuto)
		r.From = canonicalNetworks(r.From)
		if r.Redirect == "" {
			r.Port = cmp.Or(r.Port, port)
		}
	}
	slices.SortStableFunc(t.Routes, func(a, b Route) int { return cmp.Compare(a.Pattern(), b.Pattern()) })
}
