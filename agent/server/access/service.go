// Package access decides who a caller is and what they may do. It keeps tokens and grants, and checks which jobs may
// reach a node's own files.
package access

import (
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/audit"
	"cube/agent/server/keyring"
	"cube/agent/server/peers"
	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
)

// Replica is what this package needs from a replica.Replica.
type Replica interface {
	replica.Reader
	Address() string
	Apply(body fsm.Body, o replica.Origin) (fsm.Result, error)
	CheckWrite(w api.WriteMeta) error
	HadLeaderWithin(d time.Duration) bool
	ID() string
	LeaderChanged() <-chan struct{}
	LeaderInfo() (leader api.Leader, self, known bool)
	Leadership() *replica.Leadership
	Name() string
	ServerAddresses() []string
	ServerName(id string) string
	Servers() []raft.Server
	Snapshot() *fsm.Snapshot
	Time() time.Time
	Watch(k fsm.WatchKey) <-chan struct{}
}

// UI tells the holder of a new token where to sign in.
type UI interface {
	UIURL(*fsm.Snapshot) string
}

// Service implements api.Access and api.Tokens. It is safe for concurrent use.
type Service struct {
	replica Replica
	peers   *peers.Service
	keyring *keyring.Service
	audit   *audit.Service
	ui      UI
}

// New returns the service.
func New(r Replica, peers *peers.Service, keyring *keyring.Service, audit *audit.Service, ui UI) *Service {
	return &Service{replica: r, peers: peers, keyring: keyring, audit: audit, ui: ui}
}
