// Package membership decides which machines belong to the cluster. It admits them, authenticates their connections,
// renews their certificates and removes them. It also lets one server restart at a time.
package membership

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/audit"
	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/members"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/raftnode"
	"cube/agent/server/core/replica"
	"cube/agent/server/images"
	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/generation"
	"cube/internal/protocol/identity"
)

// Config says how other machines reach this server.
type Config struct {
	Listener net.Listener     // closed when AcceptConnections returns
	Stream   *raftnode.Stream // receives the connections that are meant for Raft
	Gossip   interface{ Members() []api.Member }
	Networks func() model.MachineNetworks // of this machine
	// Generations is what this server knows about where the members run. The service keeps it up to date.
	Generations *generation.Table
	ServeLeases func(context.Context, *identity.Conn) // gets the connections of known nodes
	Version     string
	Dev         bool // rejects other servers
}

// Service guards the server's port, and implements api.Admissions and api.Servers. It is safe for concurrent use.
type Service struct {
	replica     *replica.Replica
	roster      *members.Roster
	credentials *identity.Credentials
	peers       *peers.Service
	keyring     *keyring.Service
	audit       *audit.Service
	dispatcher  *dispatcher.Service
	images      *images.Service
	cfg         Config
	logger      hclog.Logger

	acceptor       *identity.Acceptor
	apiConns       *apiListener
	signer         certificateSigner
	memberConns    memberConns
	copies         waitingCopies
	returned       waitingCopies     // the removed members that have tried to connect
	rebuilding     signal.Broadcast  // see ContinueAlone
	joinFailures   identity.Attempts // by address
	renewals       identity.Attempts // by member ID; see auditRenewal
	forwardedJoins chan struct{}     // a semaphore
	waiting        replica.LeaderLocal[*waitingMachines]

	// See WatchRemoval.
	asked       chan struct{}
	membership  context.Context
	markRemoved func()
	leaving     chan struct{}
	leaveOnce   sync.Once
}

// New returns the service. The caller must run AcceptConnections, WatchMembers, WatchRemoval and SaveGenerations,
// and then call Wait.
func New(r *replica.Replica, roster *members.Roster, credentials *identity.Credentials, peers *peers.Service,
	keyring *keyring.Service, audit *audit.Service, dispatcher *dispatcher.Service, images *images.Service, cfg Config,
	logger hclog.Logger) *Service {
	membership, markRemoved := context.WithCancel(context.Background())
	return &Service{replica: r, roster: roster, credentials: credentials, peers: peers, keyring: keyring,
		audit: audit, dispatcher: dispatcher, images: images, cfg: cfg, logger: logger,
		acceptor: identity.NewAcceptor(credentials), apiConns: newAPIListener(cfg.Listener.Addr()),
		forwardedJoins: make(chan struct{}, maxForwardedJoins), leaving: make(chan struct{}),
		asked: make(chan struct{}), membership: membership, markRemoved: markRemoved}
}

// Lead queues the machines that ask to join, and keeps Raft's configuration in line with the accepted servers.
func (s *Service) Lead(l *replica.Leadership) {
	s.waiting.Set(l, &waitingMachines{since: time.Now()})
	if s.cfg.Dev { // a -dev server never has peers
		return
	}
	servers := &serverLoop{State: s.replica.LoopState("members"), Node: s.replica.Raft(), Roster: s.roster,
		Self: s.replica.ID(), Address: s.raftAddress, AddressChanged: s.replica.Addresses().Changed.Wait,
		ClusterID: s.replica.Snapshot().ClusterID(), Compatible: s.peers.CompatibleMember,
		Greet: func(m members.MemberState) error {
			_, err := s.peers.Greet(l.Context(), m.ID, m.RPCAddr)
			return err
		}}
	l.Go(servers.Run)
	l.Go(s.leaveFullDisk)
}

// Left returns a channel that is closed once this server has left or been removed.
func (s *Service) Left() <-chan struct{} { return s.leaving }

// Wait waits for the goroutines that renew certificates and close revoked connections.
func (s *Service) Wait() { s.memberConns.tasks.Wait() }
