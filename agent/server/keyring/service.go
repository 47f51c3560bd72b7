// Package keyring holds the cluster's keys: it creates them, opens this server's copy, rotates the gossip key, and
// encrypts secrets.
package keyring

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/loop"
	"cube/agent/server/peers"
	"cube/agent/server/replica"
	"cube/fsm"
	"cube/internal/lib/identity"
)

// Replica is what this package needs from a replica.Replica.
type Replica interface {
	ID() string
	LoopState(name string) loop.State
	ServerName(id string) string
	Servers() []raft.Server
	Snapshot() *fsm.Snapshot
	Time() time.Time
}

// Service opens the keys in the state, and caches them. It is safe for concurrent use.
type Service struct {
	replica     Replica
	peers       *peers.Service
	credentials *identity.Credentials

	cachedKeys atomic.Pointer[Keys] // see Service.Keys
}

// New returns the service.
func New(r Replica, peers *peers.Service, credentials *identity.Credentials) *Service {
	return &Service{replica: r, peers: peers, credentials: credentials}
}

// Lead rotates the gossip key.
func (s *Service) Lead(l *replica.Leadership) {
	rotation := &gossipKeyRotation{State: s.replica.LoopState("gossip-key"), ClusterKey: s.ClusterKey}
	l.Go(rotation.Run)
}
