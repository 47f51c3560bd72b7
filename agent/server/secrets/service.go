// Package secrets stores the versions of secrets, and gives each node the values that its instances need.
package secrets

import (
	"context"

	"cube/agent/server/access"
	"cube/agent/server/audit"
	"cube/agent/server/keyring"
	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
)

// Replica is what this package needs from a replica.Replica.
type Replica interface {
	replica.Reader
	Apply(body fsm.Body, o replica.Origin) (fsm.Result, error)
	AwaitIndex(ctx context.Context, index uint64) error
	CheckWrite(w api.WriteMeta) error
	LeaderInfo() (leader api.Leader, self, known bool)
	Name() string
	Snapshot() *fsm.Snapshot
	WriteJobs(body fsm.Body, w api.WriteMeta) (*api.Registered, error)
}

// Service implements api.Secrets. It is safe for concurrent use.
type Service struct {
	replica Replica
	keyring *keyring.Service
	audit   *audit.Service
	access  *access.Service
}

// New returns the service.
func New(r Replica, keyring *keyring.Service, audit *audit.Service, access *access.Service) *Service {
	return &Service{replica: r, keyring: keyring, audit: audit, access: access}
}
