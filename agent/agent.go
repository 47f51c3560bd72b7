package agent

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"cube/agent/config"
	"cube/agent/gossip"
	"cube/agent/metrics"
	"cube/agent/server"
	"cube/api"
	"cube/client"
	"cube/client/core/device"
	"cube/client/network/edge"
	"cube/client/network/tunnel"
	"cube/client/operations/diskpressure"
	"cube/client/storage/volumestore"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/lib/version"
	"cube/internal/protocol/address"
	"cube/internal/protocol/generation"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/seal"
)

// Agent is a Cube agent: a server, a client or both in one process.
type Agent struct {
	cfg    config.Config
	logger hclog.Logger

	http    net.Listener
	rpc     net.Listener // nil on client-only agents
	gossip  string       // host:port that other agents use to join
	budgets *budgets

	addresses       *address.Book
	detectedAddress bool        // the user has not chosen the advertised address
	restarting      atomic.Bool // see ErrAddressChanged, ErrCopy and ErrRebuild

	clientGeneration *generation.Counter // nil on server-only agents and with -dev

	sockets  []net.Listener // Unix sockets for the HTTP API
	serverID string         // "" on client-only agents

	pool         *gossip.Pool
	server       *server.Server   // nil on client-only agents
	client       *client.Client   // nil on server-only agents
	connector    *Connector       // nil on server-only agents
	edge         *edge.Supervisor // nil on server-only agents and without Config.Executable
	tunnel       *tunnel.Tunnel   // nil if edge is nil
	notes        []string         // messages to show to the user at startup
	knownServers *peerCache       // used to rejoin the cluster after a restart
	metrics      *metrics.Exporter

	reloadMu  sync.Mutex // held during a reload
	reloader  *config.Reloader
	devices   atomic.Pointer[device.Finder] // nil on server-only agents
	hostPaths *volumestore.Guard            // nil on server-only agents
	volumes   *volumestore.Store            // nil on server-only agents

	membersChanged    signal.Broadcast
	showedCodeChanged signal.Broadcast

	serverCredentials *identity.Credentials    // nil on client-only agents
	bootstrapKey      *seal.Key                // nil unless the server is new and has -bootstrap-expect
	bootstrapping     atomic.Bool              // whether to gossip with bootstrapKey
	showedCode        atomic.Bool              // whether the agent is waiting to be accepted
	clockBehind       atomic.Bool              // see checkClock
	discovered        atomic.Pointer[[]string] // RPC addresses of servers found without gossip
}

// New validates the configuration and opens the listeners and data directories so that most errors surface early. Logs
// are written to w. On failure, New closes anything it has opened. The caller must have passed the CopyCheck, and
// must call Run exactly once.
func New(cfg config.Config, w io.Writer) (_ *Agent, err error) {
	written := cfg
	if err := cfg.Complete(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil && cfg.Dev {
			// Remove the temporary directory that was created for -dev.
			err = errors.Join(err, os.RemoveAll(cfg.DataDir))
		}
	}()
	if err := prepareDataDir(&cfg); err != nil {
		return nil, err
	}
	diskpressure.MakeRoomForAgent(filepath.Join(cfg.DataDir, string(api.RoleClient)))
	a := &Agent{cfg: cfg, logger: newLogger(cfg, w)}
	a.budgets = newBudgets(a.logger)
	bindsAll := written.Bind == "" || net.ParseIP(written.Bind).IsUnspecified()
	a.detectedAddress = written.Advertise == "" && bindsAll
	a.reloader = config.NewReloader(written, cfg)
	if cfg.Announce == nil {
		a.cfg.Announce = func(message string) { a.logger.Warn(message) }
	}
	err = a.open()
	if err == nil {
		err = a.openTunnel() // comes last, so that a failed start leaves no interface behind
	}
	if err != nil {
		a.closeListeners()
		if a.pool != nil {
			_ = a.pool.Close() // Only the first error matters.
		}
		return nil, err
	}
	a.metrics = metrics.NewExporter(a.cfg.Timings, a.server, a.client)
	return a, nil
}

func newLogger(cfg config.Config, w io.Writer) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Name: "cube", Level: hclog.LevelFromString(cfg.LogLevel),
		JSONFormat: cfg.LogJSON, Output: w})
}

func (a *Agent) open() error {
	if err := a.listen(); err != nil {
		return err
	}
	a.openAddresses()
	self := api.Member{Name: a.cfg.Name, Datacenter: a.cfg.Datacenter, Version: version.Number,
		HTTPAddr: a.http.Addr().String(), Role: api.RoleClient, ExternalAddress: a.addresses.External()}
	if a.cfg.Client.Enabled {
		if err := a.newClient(); err != nil {
			return err
		}
		a.clientGeneration = a.openGeneration(a.connector.Credentials)
		self.ID, self.NodeID = a.client.NodeID(), a.client.NodeID()
	}
	serverDir := filepath.Join(a.cfg.DataDir, "server")
	a.knownServers = newPeerCache(filepath.Join(a.cfg.DataDir, string(api.RoleClient), serversFile), a.logger)
	if a.cfg.Server.Enabled {
		credentials, err := a.openCredentials(api.RoleServer, "")
		if err != nil {
			return err
		}
		a.serverCredentials = credentials
		id := credentials.Self().ID
		self.Role = api.RoleServer
		self.ID = id
		a.serverID = id
		self.StateVersions = fsm.StateVersions()
		self.Expect = a.cfg.Server.BootstrapExpect
		self.RPCAddr = a.advertised(a.rpc)
		a.knownServers.path = filepath.Join(serverDir, serversFile)
	}
	if err := a.loadJoinSecrets(); err != nil {
		return err
	}
	transport, err := a.cfg.Network.Gossip(a.gossipBind())
	if err != nil {
		return fmt.Errorf("failed to start gossip on %s: %w", a.gossipBind(), err)
	}
	a.pool, err = gossip.New(gossip.Config{
		Self: self, Bind: a.gossipBind(), Advertise: a.gossip, Transport: transport, SaveServers: a.knownServers.save,
		Keys: a.gossipKeys, KeysChanged: a.credentials().Changed.Wait, Joined: a.credentials().Joined,
		Addresses: a.addresses, Budget: a.budgets.strangers, Quiet: a.cfg.Dev, Logger: a.logger.Named("gossip"),
	})
	if err != nil {
		return err
	}
	a.budgets.pool.Store(a.pool)
	if !a.cfg.Server.Enabled {
		return nil
	}
	cfg := server.Config{
		Credentials: a.serverCredentials, Name: a.cfg.Name, Version: version.Number, DataDir: serverDir,
		Listener: a.budgets.strangers.Listener(a.rpc), Dial: a.cfg.Network.Dial, Advertise: self.RPCAddr,
		Joining: len(a.cfg.Join) > 0, BootstrapExpect: a.cfg.Server.BootstrapExpect, Dev: a.cfg.Dev,
		MeasureHost:    a.hostMeasurer(),
		Networks:       a.machineNetworks,
		Membership:     a.pool,
		Addresses:      a.addresses,
		ImageStoreSize: a.cfg.Server.ImageStoreSize,
		RaftMultiplier: a.cfg.Server.RaftMultiplier,
		AfterApply:     a.cfg.Server.AfterApply, Faults: a.cfg.Server.Faults,
		Logger: a.logger.Named("server"),
	}
	if customize := a.cfg.Server.Customize; customize != nil {
		customize(&cfg)
	}
	a.server, err = server.New(cfg)
	return err
}

// Server returns the agent's server, or nil if it has none.
func (a *Agent) Server() *server.Server { return a.server }
