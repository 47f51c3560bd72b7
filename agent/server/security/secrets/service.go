// Package secrets stores the versions of secrets, and gives each node the values that its instances need.
package secrets

import (
	"cube/agent/server/core/audit"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/replica"
	"cube/agent/server/security/access"
)

// Service implements api.Secrets. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	keyring *keyring.Service
	audit   *audit.Service
	access  *access.Service
}

// New returns the service.
func New(r *replica.Replica, keyring *keyring.Service, audit *audit.Service, access *access.Service) *Service {
	return &Service{replica: r, keyring: keyring, audit: audit, access: access}
}
