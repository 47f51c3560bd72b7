// Package snapshots saves the cluster's state for an operator and restores it. It decides which keys, members and
// tokens are valid afterward.
package snapshots

import (
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/audit"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/internal/lib/share"
)

// Service saves and restores snapshots on the leader. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	peers   *peers.Service
	keyring *keyring.Service
	audit   *audit.Service
	tempDir string
	logger  hclog.Logger

	saving       share.Pool
	leadingSince replica.LeaderLocal[time.Time]
}

// New returns the service.
func New(r *replica.Replica, peers *peers.Service, keyring *keyring.Service, audit *audit.Service, tempDir string,
	logger hclog.Logger) *Service {
	return &Service{replica: r, peers: peers, keyring: keyring, audit: audit, tempDir: tempDir, logger: logger}
}
