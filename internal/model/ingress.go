package model

import (
	"slices"
	"time"

	"cube/api"
)

// Ingress describes the traffic that an edge node accepts from outside the cluster.
type Ingress struct {
	Version  uint64
	Routes   []IngressRoute `json:",omitempty"`
	Ports    []IngressPort  `json:",omitempty"`
	Draining bool           `json:",omitempty"` // the receiving node is draining or drained
	UIHost   string         `json:",omitempty"` // see UIHost.Host

	Maintenance []IngressMaintenance `json:",omitempty"`
}

// IngressMaintenance puts a job's routes for a host into maintenance.
type IngressMaintenance struct {
	Job, Host string
	Page      []byte `json:",omitempty"` // HTML; empty for the default page
}

// IngressRoute is a route together with its destination.
type IngressRoute struct {
	api.Route
	Service string // see Service.Name; "" for redirects and stopped jobs
	Job     string `json:",omitempty"`
	// Stopped marks the route of a stopped job. Unless it is restricted, it only gets what no other route matches.
	Stopped      bool `json:",omitempty"`
	ScaledToZero bool `json:",omitempty"` // no instance is coming, so requests don't wait for one

	// These fields are set if the route has a gateway and its job is not stopped.
	AuthService string `json:",omitempty"` // see api.Gateway.Service
	Task        string `json:",omitempty"` // the gateway's port must allow it
}

// Services returns the names that an edge needs for the route. There are at most two.
func (r *IngressRoute) Services() []string {
	return slices.DeleteFunc([]string{r.Service, r.AuthService}, func(name string) bool { return name == "" })
}

// IngressPort is an exposed port together with its destination.
type IngressPort struct {
	api.Expose
	UDP     bool `json:",omitempty"`
	Service string
}

// Challenge is a pending ACME challenge. Edges answer it over both HTTP-01 (RFC 8555) and TLS-ALPN-01 (RFC 8737).
type Challenge struct {
	Host             string
	Token            string
	KeyAuthorization string
}

// JobRoute is a route together with the task that defines it.
type JobRoute struct {
	Job, Task string
	api.Route
	AuthService string // see api.Gateway.Service
}

// UIBackend tells an edge how to forward requests for the UI's host to the servers.
type UIBackend struct {
	Servers []string // host:port
	Pin     string   // identifies the root CA that signed the servers' certificates
	// Key proves to a server that a request comes from this edge. It grants no access to the API.
	Key string
}

// RequestSample is a recent request that an edge has sent to a version of a task. Hashes stand for what was asked and
// by whom. They are the same on all edges.
type RequestSample struct {
	Version uint64
	Age     time.Duration
	URL     uint32 // the method, the route, the path and the query
	Page    uint32 // like URL, without the words that contain a digit, which are usually IDs
	Visitor uint32
	Failed  bool `json:",omitempty"`
}
