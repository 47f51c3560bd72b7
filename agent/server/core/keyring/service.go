// Package keyring holds the cluster's keys: it creates them, opens this server's copy, rotates the gossip key, and
// encrypts secrets and the credentials in the settings.
package keyring

import (
	"sync/atomic"

	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/internal/protocol/identity"
)

// Service opens the keys in the state, and caches them. It is safe for concurrent use.
type Service struct {
	replica     *replica.Replica
	peers       *peers.Service
	credentials *identity.Credentials

	cachedKeys     atomic.Pointer[Keys] // see Service.Keys
	cachedSettings atomic.Pointer[openedSettings]
}

// New returns the service.
func New(r *replica.Replica, peers *peers.Service, credentials *identity.Credentials) *Service {
	return &Service{replica: r, peers: peers, credentials: credentials}
}

// Lead rotates the gossip key.
func (s *Service) Lead(l *replica.Leadership) {
	rotation := &gossipKeyRotation{State: s.replica.LoopState("gossip-key"), ClusterKey: s.ClusterKey}
	l.Go(rotation.Run)
}
