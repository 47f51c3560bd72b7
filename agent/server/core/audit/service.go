// Package audit records who did what. It commits the entries that no command carries, copies all entries from the state
// to this server's files, and searches and verifies them. Package auditlog has the format.
package audit

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/api"
)

// Service implements api.AuditLog. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	peers   *peers.Service
	logger  hclog.Logger

	files *files
}

// New returns the service. The caller must run WriteFiles and WriteRefusals.
func New(r *replica.Replica, peers *peers.Service, dataDir string, noSync bool, logger hclog.Logger) *Service {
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
