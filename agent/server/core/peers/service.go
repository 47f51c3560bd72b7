// Package peers connects a server to the other servers. It forms a new cluster with them, and checks that all can apply
// the same log.
package peers

import (
	"context"
	"net"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/members"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/internal/protocol/identity"
)

// Config says how to reach other servers, and when to form a cluster with them.
type Config struct {
	Dial            func(ctx context.Context, addr string) (net.Conn, error)
	Gossip          interface{ Update(func(self *api.Member)) }
	Joining         bool // prevents bootstrapping a single-server cluster
	BootstrapExpect int  // number of servers to wait for before bootstrapping
}

// Service holds the sessions with other servers. It is safe for concurrent use.
type Service struct {
	replica     *replica.Replica
	roster      *members.Roster
	credentials *identity.Credentials
	cfg         Config
	logger      hclog.Logger

	pool         *pool
	upgrade      fsmVersionUpgrade
	incompatible incompatibleServers
}

// New returns the service. The caller must close it.
func New(r *replica.Replica, roster *members.Roster, credentials *identity.Credentials, cfg Config,
	logger hclog.Logger) *Service {
	s := &Service{replica: r, roster: roster, credentials: credentials, cfg: cfg, logger: logger}
	s.pool = newPool(s.dialServer, s.hasFailed)
	return s
}

// Lead switches the cluster to the latest FSM version once all servers support it.
func (s *Service) Lead(l *replica.Leadership) {
	l.Go(s.raiseFSMVersion)
}

// Close ends all sessions and waits for their goroutines.
func (s *Service) Close() { s.pool.close() }
