package agent

import (
	"net/http"
	"path/filepath"
	"slices"

	"cube/agent/config"
	"cube/agent/httpserver"
	"cube/api"
	"cube/client"
	"cube/client/core/device"
	"cube/client/core/link"
	"cube/client/driver"
	"cube/client/driver/supervised"
	"cube/client/network/edge"
	"cube/client/network/tunnel"
	"cube/client/storage/volumestore"
	"cube/internal/lib/version"
	"cube/internal/protocol/address"
	"cube/internal/protocol/rpc"
)

func (a *Agent) newClient() error {
	dir := filepath.Join(a.cfg.DataDir, "client")
	var supervisor interface { // stays nil if a.edge is nil
		link.Edge
		client.EdgeProcess
		driver.PrivateNetwork
	}
	if a.cfg.Executable != "" {
		a.edge = &edge.Supervisor{}
		supervisor = a.edge
	}
	drivers := a.cfg.Client.Drivers
	if drivers == nil {
		drivers = hostDrivers(dir, agentLabel(a.cfg.Name, a.cfg.Advertise, dir), a.driverEnabled, supervisor,
			a.logger)
	}
	static, err := device.Static(a.cfg.Client.Devices)
	if err != nil {
		return err
	}
	volumes, shared, err := volumestore.Static(a.cfg.Client.Volumes)
	if err != nil {
		return err
	}
	a.connector = &Connector{Dial: a.cfg.Network.Dial, rejectedBy: make(chan string),
		givesUp: func(server string) bool { return a.client.LeavesSlowServer(server) },
		Worker:  func() http.Handler { return httpserver.NodeHandler(a.client, a.metrics) }}
	guard := volumestore.NewGuard(privatePaths(a.cfg.DataDir), volumes, filepath.Join(dir, "writable-volumes.json"))
	guard.SetShared(shared)
	a.hostPaths = guard
	a.devices.Store(&device.Finder{Root: "/", Static: static})
	a.volumes = volumestore.New(filepath.Join(dir, "volumes"), volumes, guard)
	cfg := client.Config{
		Name: a.cfg.Name, Datacenter: a.cfg.Datacenter, Address: a.cfg.Advertise, HTTPAddr: a.http.Addr().String(),
		Version: version.Number, DataDir: dir, Meta: a.cfg.Client.Meta, Reserved: a.cfg.Client.Reserved,
		Finders: client.Finders{
			Devices: func() ([]api.DeviceGroup, error) { return a.devices.Load().Find() },
			Volumes: a.volumes,
			Shared:  func() ([]api.SharedDirectory, error) { return guard.FindShared(filepath.Join(dir, "mounts")) },
		},
		Installation: volumestore.InstallationID(filepath.Join(dir, "mounts")),
		Access:       a.cfg.Client.Access, HostPaths: guard, Edge: supervisor, EdgeProcess: supervisor,
		NewIdentity: a.cfg.Client.NewIdentity, Dev: a.cfg.Dev, NewDrivers: drivers, Logs: a.cfg.Client.Logs,
		KeepImages: a.cfg.Client.KeepImages, Tuning: client.Tuning{ImageGC: a.cfg.Client.ImageGCInterval},
		Connect: a.connect, Joined: func() bool { return a.connector.Credentials.Joined() },
		Servers: a.servers, ServersChanged: a.membersChanged.Wait, DecodeJob: rpc.DecodeJob,
		RestoredCluster: a.restoredCluster, MeasureHost: a.hostMeasurer(), Logger: a.logger.Named("client"),
	}
	if a.edge != nil {
		cfg.PrivateNetwork = a.edge
		cfg.SetEdgeMode = a.edge.SetMode
		cfg.YieldEdgePorts = a.edge.Yield
		a.tunnel = &tunnel.Tunnel{}
		cfg.Tunnel = a.tunnel
		cfg.SetNetwork = func(n api.NodeNetwork) {
			a.tunnel.SetNetwork(n)
			a.edge.SetNetwork(n)
		}
	}
	if a.cfg.Executable != "" && a.cfg.Client.Drivers == nil {
		cfg.GuardPause = pauseGuard{DataDir: dir}.start
	}
	cfg.Leases = a.leaseHost(dir)
	cfg.AgentPorts = a.ownPorts()
	cfg.LogLimits = a.cfg.Client.LogLimits
	cfg.ExternalAddress = a.addresses.External
	cfg.BootID, _ = supervised.BootID() // empty if the agent can't tell
	if a.edge != nil {
		cfg.Paths = a.edge.Paths
		cfg.AccessLog = a.edge.AccessLog
		cfg.AwaitRefusals = a.edge.AwaitRefusals
		cfg.TakeTraffic = a.edge.TakeTraffic
		cfg.Outcomes = a.edge
	}
	if customize := a.cfg.Client.Customize; customize != nil {
		customize(&cfg)
	}
	a.client, err = client.New(cfg)
	if err == nil {
		a.connector.Credentials, err = a.openCredentials(api.RoleClient, a.client.NodeID())
	}
	if err == nil {
		err = a.openEdge()
	}
	return err
}

// servers returns the RPC addresses that the client can connect to.
func (a *Agent) servers() []string {
	addrs := a.pool.Servers()
	if discovered := a.discovered.Load(); len(addrs) == 0 && discovered != nil {
		return slices.DeleteFunc(slices.Clone(*discovered), func(addr string) bool {
			return a.pool.JoinedAt(address.Of(addr)).IsValid() // The list also has the address that worked.
		})
	}
	return addrs
}

// privatePaths returns patterns for the directories that no volume may expose. A container that could reach a server's
// socket would be a cluster administrator, even through a read-only mount. The directories don't have to exist yet,
// because another agent may create them after the container has started.
func privatePaths(dataDir string) []string {
	paths := []string{
		"/run/cube", "/tmp/cube-[0-9]*", // sockets
		"/run/cube-files-*", "/dev/shm/cube-files-*", // secret files
		"/tmp/cube-dev-*",
	}
	dirs := []string{dataDir, config.SystemDataDir}
	if dir, err := config.DefaultDataDir(); err == nil {
		dirs = append(dirs, dir)
	}
	for _, dir := range dirs {
		paths = append(paths, filepath.Join(dir, "server"), filepath.Join(dir, "client"))
	}
	return paths
}
