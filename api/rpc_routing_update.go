package api

// Subscription lists the routing data that a node needs and the versions that the node already has. A version of 0
// means that the node has no copy yet.
type Subscription struct {
	Epoch uint32 // from the latest update
	Index uint64 // from the latest update; servers with older state must not respond
	Names []FollowedName

	// Edge requests the ingress, every service that it refers to, and the certificates.
	Edge         bool
	Ingress      uint64 // Ingress.Version
	Certificates uint64 // CertificateSet.Version
}

// FollowedName is a service in a Subscription.
type FollowedName struct {
	Name    string
	Version uint64
}

// MaxFollowedNames is the maximum number of service names that a node can subscribe to. Names that the ingress refers
// to don't count toward the limit.
const MaxFollowedNames = 1000

// RoutingUpdate contains the changes since the versions in a Subscription. Receivers must not modify it.
type RoutingUpdate struct {
	Epoch        uint32
	Index        uint64
	Services     []*Service      `json:",omitempty"`
	Ingress      *Ingress        `json:",omitempty"` // nil if unchanged
	Certificates *CertificateSet `json:",omitempty"` // nil if unchanged
}

// Ingress describes the traffic that an edge node accepts from outside the cluster.
type Ingress struct {
	Version  uint64
	Routes   []IngressRoute `json:",omitempty"`
	Ports    []IngressPort  `json:",omitempty"`
	Draining bool           `json:",omitempty"` // the receiving node is draining or drained
	UIHost   string         `json:",omitempty"` // see UIHost.Host
}

// IngressRoute is a route together with its destination.
type IngressRoute struct {
	Route
	Service string // see Service.Name; "" for redirects
}

// IngressPort is an exposed port together with its destination.
type IngressPort struct {
	Expose
	UDP     bool `json:",omitempty"`
	Service string
}

// CertificateSet contains everything that an edge needs to serve HTTPS, including unencrypted private keys.
type CertificateSet struct {
	Version      uint64
	Certificates []ServedCertificate `json:",omitempty"`
	Challenges   []Challenge         `json:",omitempty"`
	Denied       bool                `json:",omitempty"` // the node has no access to certificates; see MemberKey.Edge
	UI           *UIBackend          `json:",omitempty"` // nil if Denied is set or the UI has no host name
}

// ServedCertificate is a certificate and the hosts to serve it for.
type ServedCertificate struct {
	Hosts []string // as in Route.Host; other names in the certificate must not be served
	Chain []byte   // PEM
	Key   []byte   // PEM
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
}
