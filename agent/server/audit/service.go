// Package audit records who did what. It commits the entries that no command carries, copies all entries from the state
// to this server's files, and searches and verifies them. Package auditlog has the format.
package audit

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"cube/agent/server/peers"
	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
)

// Replica is what this package needs from a replica.Replica.
type Replica interface {
	replica.LeaderFinder
	Apply(body fsm.Body, o replica.Origin) (fsm.Result, error)
	CurrentLeadership() (*replica.Leadership, error)
	ID() string
	InConfiguration(id string) bool
	Leadership() *replica.Leadership
	Name() string
	ServerName(id string) string
	Servers() []raft.Server
	Snapshot() *fsm.Snapshot
	Time() time.Time
	Watch(k fsm.WatchKey) <-chan struct{}
}

// Service implements api.AuditLog. It is safe for concurrent use.
type Service struct {
	replica Replica
	peers   *peers.Service
	logger  hclog.Logger

	files *files
}

// New returns the service. The caller must run WriteFiles and WriteRefusals.
func New(r Replica, peers *peers.Service, dataDir string, noSync bool, logger hclog.Logger) *Service {
	return &Service{replica: r, peers: peers, logger: logger, files: newFiles(dataDir, noSync, r.Time)}
}

// peer is the audit log of any server.
type peer interface {
	Refusals(ctx context.Context, q *api.AuditQuery) (*api.AuditPage, error)
	VerifyAuditCopy(ctx context.Context, head *api.AuditHead) (*api.AuditCopy, error)
}

func (s *Service) peer(id string) peer {
	if id == s.replica.ID() {
		return s
	}
	return s.peers.Peer(id)
}
