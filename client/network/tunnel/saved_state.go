package tunnel

import (
	"context"
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"cube/api"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

const stateFile = "peers.json"

// savedState lets the tunnel work after a reboot without the servers.
type savedState struct {
	PublicKey string
	Library   string // the version of wireguard-go that the process runs
	Slot      slot
	Network   api.NodeNetwork
	Subnet    netip.Prefix
	Version   string       // the version of the peer list; see PeersVersion
	Peers     rpc.PeerList // only set in the file
	// Recent holds the peers that have a session, by private address, and where their packets come from.
	Recent map[netip.Addr]netip.AddrPort
}

// restoreSaved fills t.saved and t.peers from data. It returns false if data is damaged or belongs to another identity,
// and may then have filled them in part.
func (t *Tunnel) restoreSaved(data []byte) bool {
	if err := json.Unmarshal(data, &t.saved); err != nil {
		return false
	}
	if t.saved.PublicKey != t.publicKey.String() || t.saved.Slot >= maxSlots {
		return false
	}
	if err := t.saved.Network.Complete(); err != nil {
		return false
	}
	return t.saved.Peers.ApplyTo(t.peers) == nil
}

// load reads the saved state. If it is damaged or belongs to another identity, the servers send everything again.
// It also kills a tunnel process that runs another version of wireguard-go, so that the next check starts a new one.
func (t *Tunnel) load() {
	t.peers = map[netip.Addr]rpc.TunnelPeer{}
	data, _ := os.ReadFile(filepath.Join(t.cfg.Dir, stateFile))
	if !t.restoreSaved(data) {
		t.saved = savedState{PublicKey: t.publicKey.String()}
		clear(t.peers)
	}
	t.saved.Peers = nil
	t.hadPeers = len(t.peers) > 1 // One entry is the node itself.
	if library := libraryVersion(); t.saved.Library != library {
		process{t.cfg.Dir}.kill()
		t.saved.Library = library
		t.saveSoon()
	}
}

func libraryVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range info.Deps {
			if module.Path == "golang.zx2c4.com/wireguard" {
				return module.Version
			}
		}
	}
	return "unknown"
}

func (t *Tunnel) saveSoon() {
	select {
	case t.unsaved <- struct{}{}:
	default:
	}
}

// keepSaved writes the state in the background, so that a stalled disk can't delay the removal of a peer.
func (t *Tunnel) keepSaved(ctx context.Context) {
	for ctx.Err() == nil {
		signal.Wait(ctx, t.unsaved, time.Time{})
		if err := t.save(); err != nil {
			t.cfg.Logger.Warn("failed to save the tunnel's peers", "error", err)
			t.saveSoon()
			signal.Pause(ctx, 30*time.Second)
		}
	}
	if len(t.unsaved) > 0 {
		// Save once more before exiting. If that fails, the servers send the missing changes after the restart.
		_ = t.save()
	}
}

func (t *Tunnel) save() error {
	t.mu.Lock()
	state := t.saved
	for _, p := range t.peers {
		state.Peers = state.Peers.Append(p)
	}
	data, err := json.Marshal(state)
	t.mu.Unlock()
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(t.cfg.Dir, stateFile), data)
}
