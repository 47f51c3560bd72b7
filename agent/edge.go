package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"runtime"
	"runtime/debug"

	"cube/agent/config"
	"cube/api"
	"cube/client/core/link"
	"cube/client/network/edge"
	"cube/client/network/tunnel"
	"cube/internal/lib/heaptrim"
)

func edgeDir(dataDir string) string { return filepath.Join(dataDir, "client", "edge") }

// openEdge configures the edge process supervisor. It must be called after the client has locked its directory.
func (a *Agent) openEdge() error {
	if a.edge == nil {
		return nil
	}
	key, err := a.connector.Credentials.DeriveKey("edge")
	if err != nil {
		return err
	}
	address, _ := netip.ParseAddr(a.cfg.Advertise) // The configuration has been validated.
	err = a.edge.Open(edge.Config{
		Address: address.Unmap(), Switchable: !a.cfg.Edge.Enabled && !a.cfg.NeverEdge,
		Settings: edge.Settings{NodeID: a.client.NodeID(), Dev: a.cfg.Dev,
			Ingress: a.cfg.Edge, LogLevel: a.cfg.LogLevel, LogJSON: a.cfg.LogJSON},
		Dir: edgeDir(a.cfg.DataDir), Executable: a.cfg.Executable, Key: key, Logger: a.logger.Named("edge"),
	})
	a.notes = append(a.notes, a.edge.Notes()...)
	return err
}

// edgeStage returns the stage that supervises the edge process. This stage must be stopped after the client.
func (a *Agent) edgeStage() stage {
	if a.edge == nil {
		return nil
	}
	return stage{func(ctx context.Context) error {
		a.edge.Run(ctx, a.client.HasContainers)
		return nil
	}}
}

// connect implements client.Config.Connect. It stops the edge process if the node has been removed, so that the machine
// doesn't keep serving old routes with the cluster's certificates.
func (a *Agent) connect(ctx context.Context, addr string, h link.Hello) (link.Conn, error) {
	if h.ClusterID == "" || h.ClusterID == a.restoredCluster() {
		if err := a.joinRestoredCluster(ctx); err != nil {
			return nil, err
		}
	}
	conn, err := a.connector.Connect(ctx, addr, h)
	if a.edge != nil && api.CodeOf(err) == api.CodeNodeRemoved {
		a.edge.NodeRemoved()
		a.tunnel.NodeRemoved()
	}
	if err != nil {
		return nil, err
	}
	if err := a.checkNewSession(ctx, conn); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// edgeAddresses returns the edge's line in the startup banner.
func (a *Agent) edgeAddresses() string {
	in := a.edge.Ingress()
	address := func(port int) string { return net.JoinHostPort(cmp.Or(in.Bind, "*"), strconv.Itoa(port)) }
	return fmt.Sprintf("%s (HTTP), %s (HTTPS)", address(in.HTTPPort), address(in.HTTPSPort))
}

// ServeEdge implements the hidden command that runs the edge process. See package edge.
func ServeEdge() int {
	keepHelperSmall()
	return edge.Serve()
}

// keepHelperSmall saves memory in a process that serves no profiles. Its goroutine ends with the process.
func keepHelperSmall() {
	runtime.MemProfileRate = 0
	debug.FreeOSMemory() // Initializing the binary's packages leaves garbage.
	go heaptrim.Run(context.Background())
}

// StopEdge stops the edge process that an agent has left running, and reports whether there was one. If dataDir is
// empty, the default directory is used. StopEdge fails if the agent is still running. It also removes the tunnel.
// For the result, see edge.StopGuarded.
func StopEdge(dataDir string) (running, guarded bool, err error) {
	c := config.Config{DataDir: dataDir}
	if err := c.CompleteDataDir(); err != nil {
		return false, false, err
	}
	lock, err := os.Open(filepath.Join(c.DataDir, "client", "lock"))
	if errors.Is(err, os.ErrNotExist) {
		return false, false, fmt.Errorf("%s is not the data directory of a client. Check -data-dir", c.DataDir)
	}
	if err != nil {
		return false, false, err
	}
	defer lock.Close()
	if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		return false, false, errors.New("the agent is running and would restart the process. Stop the agent first")
	}
	running, guarded, err = edge.StopGuarded(edgeDir(c.DataDir))
	return running, guarded, errors.Join(err, tunnel.Stop(tunnelDir(c.DataDir)))
}
