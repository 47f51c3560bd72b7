package api

// Route makes a task reachable over HTTP from outside the cluster.
type Route struct {
	Host string // in lower case; "*.example.com" matches one additional label
	Path string `json:",omitempty"` // prefix of whole segments, such as "/shop"; "" matches every path
	Port string `json:",omitempty"` // port label; "" only for redirects

	Protocol string `json:",omitempty"` // what the instances speak: RouteH2C, or "" for HTTP/1.1
	TLS      string `json:",omitempty"` // RouteTLSOff, the name of a certificate, or "" to get one automatically
	Strip    bool   `json:",omitempty"` // remove Path from the request and send it in X-Forwarded-Prefix
	Sticky   bool   `json:",omitempty"` // use a cookie to keep each client on one instance
	// Canary is the percentage of requests that canaries receive until they are promoted. If it is nil, they are
	// treated like all other instances.
	Canary   *float64 `json:",omitempty"`
	Redirect string   `json:",omitempty"` // URL to redirect to; the rest of the path and the query are appended

	// Headers are set on responses, and RequestHeaders on requests. An empty value removes the header.
	Headers        map[string]string `json:",omitempty"`
	RequestHeaders map[string]string `json:",omitempty"`
}

// Values for the fields of Route.
const (
	RouteH2C    = "h2c" // HTTP/2 without TLS, as used by gRPC
	RouteTLSOff = "off"
)

// Pattern returns the route's label in the task file, such as "example.com/shop".
func (r *Route) Pattern() string { return r.Host + r.Path }
