package tunnel

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

const (
	// keepalive is shorter than the 30 seconds after which many routers forget a UDP flow.
	keepalive = 25 * time.Second
	// sessionLifetime is how long WireGuard uses the keys of a handshake.
	sessionLifetime = 3 * time.Minute
	// fewPeers is the number of peers up to which a new device greets all of them. The list of recent peers misses
	// those that made contact while no agent was running.
	fewPeers = 32
)

// device is an implementation of WireGuard.
type device interface {
	read() (deviceState, error)
	// write sets the key, and adds or updates the given peers. It removes those that have no address.
	write(key wgtypes.Key, changes peerSet) error
}

type deviceState struct {
	configured bool // the device has a key and listens on its port
	key        wgtypes.Key
	peers      peerSet
}

type peerSet map[wgtypes.Key]peer

type peer struct {
	address   netip.Addr     // the only address that the peer may send from
	endpoint  netip.AddrPort // not written if it is zero
	keepalive time.Duration

	// These are only read.
	sent, received int64
	handshake      time.Time
}

// wantedPeers returns the peers that the device should have.
func (t *Tunnel) wantedPeers() peerSet {
	wanted := make(peerSet, len(t.peers))
	own, nodes := t.saved.Network.Address, t.saved.Network.Nodes()
	if !own.IsValid() {
		return wanted
	}
	for address, p := range t.peers {
		isSelf := address == own || p.Key == t.publicKey
		if isSelf || !nodes.Contains(address) {
			continue
		}
		w := peer{address: address, endpoint: cmp.Or(t.tried[p.Key], p.Endpoint)}
		endpointMayVary := p.BehindNAT || w.endpoint != p.Endpoint
		if endpointMayVary && !t.moved[p.Key] {
			w.endpoint = cmp.Or(t.saved.Recent[address], w.endpoint)
		}
		if needsKeepalive(t.peers[own], p) {
			w.keepalive = keepalive
		}
		wanted[p.Key] = w
	}
	return wanted
}

// changesTo returns what to write to a device that has the peers in s. WireGuard learns where a peer really is from its
// packets, so a known peer's endpoint is only set if the peer has moved.
func (s peerSet) changesTo(wanted peerSet, moved map[wgtypes.Key]bool) peerSet {
	changes := peerSet{}
	for key := range s {
		if _, ok := wanted[key]; !ok {
			changes[key] = peer{}
		}
	}
	for key, w := range wanted {
		has, known := s[key]
		switch {
		case !known || moved[key]:
			changes[key] = w
		case has.address != w.address || has.keepalive != w.keepalive:
			changes[key] = peer{address: w.address, keepalive: w.keepalive}
		}
	}
	return changes
}

func (t *Tunnel) device() device {
	if t.link.kernel {
		return kernel{t.link.slot}
	}
	return process{t.cfg.Dir}
}

// readDevice starts the process if it is missing or doesn't respond.
func (t *Tunnel) readDevice() (deviceState, error) {
	state, err := t.device().read()
	if err == nil || t.link.kernel {
		return state, err
	}
	p := process{t.cfg.Dir}
	if len(t.contacts) > 0 && !errors.Is(err, os.ErrNotExist) {
		t.cfg.Logger.Warn("restarting the tunnel process", "reason", err, "log", p.logPath())
	}
	p.kill()
	return deviceState{}, p.start(t.cfg.Executable, t.link.slot)
}

// syncDevice gives the device the wanted peers, and takes note of their traffic.
func (t *Tunnel) syncDevice(wanted peerSet) error {
	if len(wanted) == 0 && !t.link.kernel {
		process{t.cfg.Dir}.kill()
		t.contacts = nil
		t.hadPeers = false
		return nil
	}
	state, err := t.readDevice()
	if err != nil {
		return err
	}
	// WireGuard changes a few bits in the first and last byte of a private key.
	fresh := !state.configured || [30]byte(state.key[1:]) != [30]byte(t.cfg.Key[1:])
	if changes := state.peers.changesTo(wanted, t.moved); fresh || len(changes) > 0 {
		if err := t.device().write(t.cfg.Key, changes); err != nil {
			return fmt.Errorf("failed to configure %s on UDP port %d: %w", t.link.slot, t.link.slot.port(), err)
		}
	}
	clear(t.moved)
	if fresh || !t.link.ready { // The kernel forgets its sessions when the interface goes down.
		t.contacts = nil
		t.startHandshakes(wanted)
	} else {
		t.observe(state.peers)
	}
	t.hadPeers = len(wanted) > 0
	return nil
}

// startHandshakes contacts the peers from a new device. Otherwise, they would send into their old sessions for 15
// seconds.
func (t *Tunnel) startHandshakes(peers peerSet) {
	greetAll := t.hadPeers && len(peers) <= fewPeers
	for _, p := range peers {
		if _, recent := t.saved.Recent[p.address]; recent || greetAll {
			sendProbe(t.saved.Network.Address, p.address)
		}
	}
}

func (t *Tunnel) observe(peers peerSet) {
	now := time.Now()
	t.contacts = t.contacts.next(peers, now)
	recent := map[netip.Addr]netip.AddrPort{}
	for key, p := range peers {
		if now.Sub(p.handshake) < sessionLifetime {
			recent[p.address] = p.endpoint
		}
		if t.contacts[key].abandoned(now) {
			sendProbe(t.saved.Network.Address, p.address) // to notice when the peer is back
		}
	}
	if !maps.Equal(recent, t.saved.Recent) {
		t.saved.Recent = recent
		t.saveSoon()
	}
}
