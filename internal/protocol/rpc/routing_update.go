package rpc

import "cube/internal/model"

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
	Services     []*model.Service `json:",omitempty"`
	Ingress      *model.Ingress   `json:",omitempty"` // nil if unchanged
	Certificates *CertificateSet  `json:",omitempty"` // nil if unchanged
}

// CertificateSet contains everything that an edge needs to serve HTTPS, including unencrypted private keys.
type CertificateSet struct {
	Version      uint64
	Certificates []ServedCertificate `json:",omitempty"`
	Challenges   []model.Challenge   `json:",omitempty"`
	Denied       bool                `json:",omitempty"` // the node has no access to certificates; see MemberKey.Edge
	UI           *model.UIBackend    `json:",omitempty"` // nil if Denied is set or the UI has no host name

	// Passwords has the routes' passwords by the full name of their secret. Unreadable and empty ones are missing.
	Passwords map[string]PasswordVerifier `json:",omitempty"`
	// HTTPSOnly has the hosts, as in Route.Host, that never ask for a password over plain HTTP.
	HTTPSOnly map[string]bool `json:",omitempty"`
}

// ServedCertificate is a certificate and the hosts to serve it for.
type ServedCertificate struct {
	Hosts []string // as in Route.Host; other names in the certificate must not be served
	Chain []byte   // PEM
	Key   []byte   // PEM
}
