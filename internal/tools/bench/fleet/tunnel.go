package fleet

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"net/netip"
	"sync/atomic"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// tunnel costs the servers as much as a real one, but discards its peers.
type tunnel struct{ version atomic.Value }

func (n *nodes) newTunnel() *tunnel {
	t := &tunnel{}
	n.tunnels = append(n.tunnels, t)
	return t
}

func (n *nodes) peerVersions() map[string]bool {
	versions := map[string]bool{}
	for _, t := range n.tunnels {
		versions[t.PeersVersion()] = true
	}
	return versions
}

func (t *tunnel) Fingerprint(n *api.Node) {
	key := sha256.Sum256([]byte(n.ID))
	n.Tunnel = api.NodeTunnel{PublicKey: base64.StdEncoding.EncodeToString(key[:]), Port: api.DefaultTunnelPort}
	n.Attributes[api.AttributeTunnel] = string(api.TunnelKernel)
}

func (t *tunnel) PeersVersion() string {
	version, _ := t.version.Load().(string)
	return version
}

func (t *tunnel) ApplyPeers(u *rpc.PeersUpdate) error {
	t.version.Store(u.Version)
	return nil
}

func (t *tunnel) Probe(context.Context, []netip.Addr) []netip.Addr { return nil }

func (t *tunnel) ProbeMTU(context.Context, []netip.Addr) []model.PathMTU { return nil }
