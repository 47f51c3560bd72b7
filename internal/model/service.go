package model

import (
	"net/netip"
	"strconv"
	"time"

	"cube/api"
)

// Service holds the ports and endpoints that a service name resolves to, as seen from one node. Servers derive services
// from the allocations and never store them.
type Service struct {
	// Name is relative to Zone and in lower case. It names a job ("web"), a task ("db.web") or a slot ("0.db.web").
	// If the node has asked for an address, it is that address.
	Name string
	// Version changes whenever any other field changes. It is never 0, and versions are not ordered.
	Version uint64
	Missing bool `json:",omitempty"` // the name does not exist, so the fields below are empty

	Job       string            `json:",omitempty"`
	Task      string            `json:",omitempty"`
	Slot      *int              `json:",omitempty"` // nil unless the name refers to one slot
	Address   netip.Addr        `json:",omitzero"`  // the same on every node; a slot may have none
	Ports     []api.ServicePort `json:",omitempty"`
	Endpoints []Endpoint        `json:",omitempty"` // only a subset if the service is large
	Together  bool              `json:",omitempty"` // of the job's current version; see api.Job
}

// FullName returns the name of the task or slot that s.Name refers to, or s.Name if it refers to nothing.
func (s *Service) FullName() string {
	switch {
	case s.Job == "":
		return s.Name
	case s.Slot != nil:
		return strconv.Itoa(*s.Slot) + "." + api.ServiceName(s.Job, s.Task)
	}
	return api.ServiceName(s.Job, s.Task)
}

// Endpoint is a running instance that has not been told to stop.
type Endpoint struct {
	ID       api.ID
	Slot     uint32
	Address  netip.Addr
	Alias    netip.Addr `json:",omitzero"` // set for containers on a loopback node; see Node.LoopbackAlias
	Ports    []uint16   // host ports in the order of Service.Ports; 0 if this instance lacks the port
	State    EndpointState
	Distance Distance
	Canary   bool   `json:",omitempty"` // not yet promoted
	Unnamed  bool   `json:",omitempty"` // the slot has no address, so its name doesn't resolve
	Version  uint64 `json:",omitempty"` // of the job
	// Unprotected says that the instance's node has no tunnel, and no firewall rules for the instance's ports.
	Unprotected bool `json:",omitempty"`
}

// SlowStart is how long a new endpoint takes to reach its full share of traffic, so that it can warm up its caches.
const SlowStart = 10 * time.Second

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
	// The instance was healthy when its node went down, and nothing has replaced it. Only tasks call it, and only while
	// the name has no other endpoint.
	EndpointLost
	// Like EndpointLost, for an instance with data. Its connections end when it is no longer listed, because what they
	// write from then on may be discarded.
	EndpointLostWriter
)

// Lost reports whether the servers have lost the instance.
func (s EndpointState) Lost() bool { return s >= EndpointLost }

// Distance indicates how far an endpoint is from the node that requested it.
type Distance uint8

const (
	SameNode Distance = iota
	SameDatacenter
	OtherDatacenter
)

// EndpointState reports whether an instance is listed as an endpoint of its service and, if so, returns its state.
//
// An instance is listed from the moment its health is known until it exits or is told to stop. Health is unknown after
// every start or restart, until the checks pass and min_healthy_time has elapsed. Unhealthy instances stay listed, so
// that a node can fall back to instances that it previously saw as healthy. A standby is listed as unhealthy, so that
// nodes close the connections to a former primary.
func (r *AllocationRow) EndpointState() (state EndpointState, listed bool) {
	switch {
	case r.Desired != api.DesiredRun || r.Phase != api.PhaseRunning || r.Health == api.HealthUnknown:
		return 0, false
	case r.Health == api.HealthUnhealthy, r.Routing == RoutingStandby:
		return EndpointUnhealthy, true
	case r.Disconnected:
		return EndpointDisconnected, true
	}
	return EndpointHealthy, true
}
