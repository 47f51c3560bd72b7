package api

import (
	"context"
	"net/netip"
	"slices"
)

// Routing is the API for routes and services. Lists only include the caller's namespaces.
type Routing interface {
	ListRoutes(ctx context.Context, q Query) ([]*RouteView, ReadMeta, error)
	ListServices(ctx context.Context, q Query) ([]*ServiceView, ReadMeta, error)
	JobServices(ctx context.Context, name string, q Query) ([]*ServiceView, ReadMeta, error)
	SetMaintenance(ctx context.Context, job string, r MaintenanceRequest, w WriteMeta) ([]Maintenance, error)
	AccessLog(ctx context.Context, job string, q AccessLogQuery) (*AccessLog, error)
}

// RouteView is the status of a route or an exposed port. Exactly one of Route and Expose is set.
type RouteView struct {
	Name      string  // see RouteClaim.Name
	Job, Task string  // empty if UI is set
	UI        bool    `json:",omitempty"` // the route serves the web UI; see UIHost
	Route     *Route  `json:",omitempty"`
	Expose    *Expose `json:",omitempty"`
	// URL is where clients connect, such as http://example.com:8080/shop or tcp://10.0.0.1:5432. It is empty while no
	// edge node is up.
	URL    string `json:",omitempty"`
	Counts EndpointCounts
	Edges  []EdgeView `json:",omitempty"` // sorted by name
	// EdgeStarting is set while the only node of a cluster on one machine is becoming its edge.
	EdgeStarting bool   `json:",omitempty"`
	Problem      string `json:",omitempty"` // what the route is waiting for

	Certificate *CertificateStatus `json:",omitempty"` // nil for exposed ports, and unless Route.UsesTLS
	Maintenance *Maintenance       `json:",omitempty"`
	Failure     *RouteFailure      `json:",omitempty"` // Problem describes it
	Stopped     bool               `json:",omitempty"` // the job is stopped, and any other job can take the route
	// Trouble is what the cluster's list of problems says about the site. Only the list of routes has it.
	Trouble SiteTrouble `json:",omitempty"`
}

// SiteTrouble is how a route or an exposed port suffers from a problem. It is empty if it doesn't.
type SiteTrouble string

// The troubles of a site.
const (
	SiteFailing  SiteTrouble = "failing"  // the edges see its requests fail; see RouteView.Failure
	SiteDown     SiteTrouble = "down"     // it has no instance, or no edge
	SiteDegraded SiteTrouble = "degraded" // it depends on a task that is down
)

// EdgeView is the status of an edge node.
type EdgeView struct {
	NodeID  string
	Name    string
	Address string
	EdgeInfo
	Status  string
	Denied  bool         `json:",omitempty"` // the node is not allowed to receive certificates; see MemberKey.Edge
	Records []EdgeRecord `json:",omitempty"` // the DNS records that the leader manages for the node
}

// Values for EdgeView.Status.
const (
	EdgeReady        = "ready"    // the edge has confirmed the latest routes
	EdgeUpdating     = "updating" // the edge has not confirmed the latest routes yet
	EdgeDraining     = "draining"
	EdgeDisconnected = "disconnected"
	EdgeDown         = "down"
	EdgeUnknown      = "unknown" // the response came from a follower; only the leader tracks this
)

// ServiceView is the status of a task that other tasks can reach by name.
type ServiceView struct {
	Name      string // shortest fully qualified DNS name, such as web.cube.internal
	Job, Task string
	Address   netip.Addr `json:",omitzero"` // the same on every node
	Ports     []ServicePort
	Counts    EndpointCounts
	Problem   string            `json:",omitempty"`
	Instances []ServiceInstance `json:",omitempty"` // non-terminal instances, sorted by slot
}

// ServiceInstance describes whether an instance receives traffic.
type ServiceInstance struct {
	*Allocation
	InUse  bool
	Canary bool   `json:",omitempty"`
	Reason string `json:",omitempty"` // empty for healthy endpoints
}

// EndpointCounts counts a service's instances by EndpointState. Total also includes instances that are still starting.
type EndpointCounts struct {
	Healthy, Disconnected, Unhealthy, Total int
	Unknown                                 bool `json:",omitempty"` // only Total is set; see MarkUnknown
}

// HasStandbys reports whether the task has a routing-only check.
func (t *Task) HasStandbys() bool {
	return slices.ContainsFunc(t.Checks, func(c Check) bool { return c.RoutingOnly })
}
