// Package snapshots saves the cluster's state for an operator and restores it. It decides which keys, members and
// tokens are valid afterward.
package snapshots

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/audit"
	"cube/agent/server/keyring"
	"cube/agent/server/peers"
	"cube/agent/server/raftnode"
	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
)

// Replica is what this package needs from a replica.Replica.
type Replica interface {
	CheckRestore(ctx context.Context, restored *fsm.Snapshot, c api.Consent) error
	CheckWrite(w api.WriteMeta) error
	CurrentLeadership() (*replica.Leadership, error)
	ID() string
	Now() int64
	PauseRequests() (resume func(), err error)
	Raft() *raftnode.Node
	Snapshot() *fsm.Snapshot
	Time() time.Time
	VerifyLeadership(ctx context.Context, l *replica.Leadership) error
}

// Service saves and restores snapshots on the leader. It is safe for concurrent use.
type Service struct {
	replica Replica
	peers   *peers.Service
	keyring *keyring.Service
	audit   *audit.Service
	tempDir string
	logger  hclog.Logger
}

// New returns the service.
func New(r Replica, peers *peers.Service, keyring *keyring.Service, audit *audit.Service, tempDir string,
	logger hclog.Logger) *Service {
	return &Service{replica: r, peers: peers, keyring: keyring, audit: audit, tempDir: tempDir, logger: logger}
}
