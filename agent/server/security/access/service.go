// Package access decides who a caller is and what they may do. It keeps tokens and grants, and checks which jobs may
// reach a node's own files.
package access

import (
	"cube/agent/server/core/audit"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/agent/server/network/ingress"
)

// Service implements api.Access and api.Tokens. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	peers   *peers.Service
	keyring *keyring.Service
	audit   *audit.Service
	ingress *ingress.Service
	dev     bool // a throwaway cluster needs no consent to host access

	checkClaims func(who string) error // see CheckClaimsWith
}

// New returns the service.
func New(r *replica.Replica, peers *peers.Service, keyring *keyring.Service, audit *audit.Service,
	ingress *ingress.Service, dev bool) *Service {
	return &Service{replica: r, peers: peers, keyring: keyring, audit: audit, ingress: ingress, dev: dev}
}
