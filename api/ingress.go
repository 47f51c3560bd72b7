package api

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
	Route
	Service string // see Service.Name; "" for redirects and stopped jobs
	Job     string `json:",omitempty"`
	// Stopped marks the route of a stopped job. Unless it is restricted, it only gets what no other route matches.
	Stopped      bool `json:",omitempty"`
	ScaledToZero bool `json:",omitempty"` // no instance is coming, so requests don't wait for one
}

// IngressPort is an exposed port together with its destination.
type IngressPort struct {
	Expose
	UDP     bool `json:",omitempty"`
	Service string
}

// Challenge is a pending ACME challenge. Edges answer it over both HTTP-01 (RFC 8555) and TLS-ALPN-01 (RFC 8737).
type Challenge struct {
	Host             string
	Token            string
	KeyAuthorization string
}

// EdgeInfo describes an edge node's listeners.
type EdgeInfo struct {
	HTTPPort  int
	HTTPSPort int
	Local     bool `json:",omitempty"` // see EdgeModeLocal
}

// EdgeMode says whether a client whose configuration leaves it open is an edge. The node remembers its mode.
type EdgeMode string

const (
	EdgeModeOn    EdgeMode = "on"
	EdgeModeOff   EdgeMode = "off"
	EdgeModeLocal EdgeMode = "local" // only accepts connections from its own machine
)

// Check returns an error if m is not a known mode.
func (m EdgeMode) Check() error {
	return checkChoice("edge mode", m, []EdgeMode{EdgeModeOn, EdgeModeOff, EdgeModeLocal})
}

// AttributeEdgeUndecided is set on a node for which nobody has said whether it is an edge.
const AttributeEdgeUndecided = "edge.undecided"
