package api

import "net/netip"

// Zone is the DNS zone that contains the names of all services.
const Zone = "cube.internal"

// ServiceName returns the name of a task's service, relative to Zone: "db.web" for task db of job web, or
// "db.web.shop.ns" if the job is in namespace shop.
func ServiceName(job, task string) string { return task + "." + JobDomain(job) }

// JobDomain returns the domain that contains a job's services, relative to Zone.
func JobDomain(job string) string {
	namespace, name := SplitName(job)
	if namespace == DefaultNamespace {
		return name
	}
	return name + "." + namespace + ".ns"
}

// Service holds the ports and endpoints that a service name resolves to, as seen from one node. Servers derive services
// from the allocations and never store them.
type Service struct {
	// Name is relative to Zone and in lower case. It names a job ("web"), a task ("db.web") or a slot ("0.db.web").
	Name string
	// Version changes whenever any other field changes. It is never 0, and versions are not ordered.
	Version uint64
	Missing bool `json:",omitempty"` // the name does not exist, so the fields below are empty

	Job       string        `json:",omitempty"`
	Task      string        `json:",omitempty"`
	Ports     []ServicePort `json:",omitempty"`
	Endpoints []Endpoint    `json:",omitempty"` // only a subset if the service is large
}

// ServicePort is a port on which other tasks reach a service.
type ServicePort struct {
	Label          string
	At             uint16 // 0 if the port has no fixed number and is only reachable through routes
	UDP            bool   `json:",omitempty"`
	CloseUnhealthy bool   `json:",omitempty"` // close the connections to an instance when it becomes unhealthy
}

// Endpoint is a running instance that has not been told to stop.
type Endpoint struct {
	ID       ID
	Slot     uint32
	Address  netip.Addr
	Alias    netip.Addr `json:",omitzero"` // set for containers on a loopback node; see Node.LoopbackAlias
	Ports    []uint16   // host ports in the order of Service.Ports; 0 if this instance lacks the port
	State    EndpointState
	Distance Distance
	Canary   bool `json:",omitempty"` // not yet promoted
}

// EndpointState determines when an endpoint receives traffic. The states are listed in order of preference. An endpoint
// is only used if no endpoint is available in a more preferred state.
type EndpointState uint8

const (
	EndpointHealthy EndpointState = iota
	// The instance was healthy when its node lost contact with the servers. Other nodes may still be able to reach the
	// instance.
	EndpointDisconnected
	// The instance is failing its checks. An edge node only uses such an instance if the edge previously saw it pass
	// its checks.
	EndpointUnhealthy
	// The instance is starting or unhealthy, but receives connections anyway. This state is used for per-slot
	// service names, because replicas may have to reach each other before they can pass their checks, and for
	// RoutingEarly.
	EndpointUnready
)

// Distance indicates how far an endpoint is from the node that requested it.
type Distance uint8

const (
	SameNode Distance = iota
	SameDatacenter
	OtherDatacenter
)
