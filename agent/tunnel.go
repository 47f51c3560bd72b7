package agent

import (
	"context"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"cube/api"
	"cube/api/wording"
	"cube/client/network/tunnel"
)

func tunnelDir(dataDir string) string { return filepath.Join(dataDir, "client", "tunnel") }

// openTunnel must be called after the client has locked its directory.
func (a *Agent) openTunnel() error {
	if a.tunnel == nil {
		return nil
	}
	key, err := a.connector.Credentials.DeriveKey("tunnel of " + a.client.NodeID())
	if err != nil {
		return err
	}
	return a.tunnel.Open(tunnel.Config{Dir: tunnelDir(a.cfg.DataDir), Executable: a.cfg.Executable,
		Key: [32]byte(key.Bytes()), Absent: a.whyNoTunnel(), Changed: a.client.FingerprintSoon,
		JoinedAt: a.pool.JoinedAt, Subnet: a.edge.Subnet, Logger: a.logger.Named("tunnel")})
}

// whyNoTunnel returns "" if the agent should have a tunnel.
func (a *Agent) whyNoTunnel() api.TunnelKind {
	switch {
	case a.cfg.Dev:
		return api.TunnelDev
	case net.ParseIP(a.cfg.Advertise).IsLoopback():
		return api.TunnelLoopback
	case os.Geteuid() != 0:
		return api.TunnelUnprivileged
	case engineIsElsewhere(os.Getenv("DOCKER_HOST")):
		return api.TunnelRemoteEngine
	}
	return ""
}

// engineIsElsewhere reports whether an engine has another network than the agent. It goes by the address alone, so that
// an engine that is down can't change whether traffic is encrypted.
func engineIsElsewhere(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	if u.Scheme == "unix" || u.Host == "" {
		// A rootless engine has its socket there, and runs in a network namespace of its own.
		return strings.HasPrefix(u.Path, "/run/user/")
	}
	return u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback()
}

// tunnelStage returns the stage that maintains the tunnel. It must be stopped after the client and the edge.
func (a *Agent) tunnelStage() stage {
	if a.tunnel == nil {
		return nil
	}
	return stage{func(ctx context.Context) error {
		a.tunnel.Run(ctx, func() bool { return a.edge.Public() || a.client.HasInstances() })
		return nil
	}}
}

// tunnelSummary returns the tunnel's line in the startup banner.
func (a *Agent) tunnelSummary() string {
	n := &api.Node{Attributes: map[string]string{}}
	a.tunnel.Fingerprint(n)
	return wording.Tunnel(n)
}

// ServeTunnel implements the hidden command that runs the tunnel process. See package tunnel.
func ServeTunnel(args []string) int {
	keepHelperSmall()
	return tunnel.Serve(args)
}
