// Package tunnel maintains a node's private address and its WireGuard tunnel to the other nodes. See DESIGN.md.
package tunnel

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

const (
	// checkInterval is how often the tunnel is checked and repaired. A check reads all peers, so each of them adds
	// checkIntervalPerPeer.
	checkInterval        = time.Second
	checkIntervalPerPeer = 2 * time.Millisecond
)

// Config configures a Tunnel.
type Config struct {
	Dir        string   // holds the saved peers and the process's socket; its parent must exist
	Executable string   // binary that calls Serve with the arguments after "edge tunnel"
	Key        [32]byte // the private key
	// Absent, if set, says why the node has no tunnel. The Tunnel then only reports that.
	Absent api.TunnelKind
	// Subnet, if set, returns the network of the node's containers, or the zero value while that is unknown.
	Subnet func() netip.Prefix
	// JoinedAt, if set, returns another address at which the agent has reached a machine, or the zero value.
	JoinedAt func(advertised netip.Addr) netip.Addr
	// Changed is called when Fingerprint has something new to report. It must not block.
	Changed func()
	Logger  hclog.Logger
}

// Tunnel is a node's end of the tunnel. Call Open on the zero value, and then Run. All other methods are safe for
// concurrent use.
type Tunnel struct {
	cfg       Config
	publicKey wgtypes.Key
	report    atomic.Pointer[report] // readable while a check waits for a hung process
	unsaved   chan struct{}          // signals that saved has changed

	mu       sync.Mutex // guards the fields below, and is held during a check
	saved    savedState
	peers    map[netip.Addr]rpc.TunnelPeer  // includes the node itself
	moved    map[wgtypes.Key]bool           // peers whose new endpoint the device doesn't have yet
	tried    map[wgtypes.Key]netip.AddrPort // the endpoint in use, for peers that have two
	link     link                           // without an index while the node has no interface
	contacts contacts
	hadPeers bool // whether peers may still hold sessions with an earlier device
	removed  bool
}

// report is what the node tells the servers about its tunnel.
type report struct {
	kind            api.TunnelKind
	port            uint16
	trouble, silent string
	network         api.NodeNetwork
}

// Open adopts the tunnel that an earlier agent has left, or restores it from disk. If the tunnel doesn't work, Open
// succeeds and Fingerprint says why. The caller must hold the directory lock.
func (t *Tunnel) Open(cfg Config) (err error) {
	cfg.Dir, err = absolute(cfg.Dir)
	if err != nil {
		return err
	}
	if cfg.Absent == "" && !mayChangeNetwork() {
		cfg.Absent = api.TunnelUnprivileged
	}
	t.cfg = cfg
	t.report.Store(&report{kind: cfg.Absent})
	if cfg.Absent != "" {
		if err := Stop(cfg.Dir); err != nil {
			cfg.Logger.Warn("failed to remove the tunnel of an earlier agent", "error", err)
		}
		return nil
	}
	if err := os.Mkdir(cfg.Dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	t.publicKey = wgtypes.Key(cfg.Key).PublicKey()
	t.unsaved = make(chan struct{}, 1)
	t.moved = map[wgtypes.Key]bool{}
	t.load()
	t.check()
	return nil
}

// absolute returns the same path for all spellings of dir, which doesn't have to exist.
func absolute(dir string) (string, error) {
	parent, err := filepath.Abs(filepath.Dir(dir))
	if err == nil {
		parent, err = filepath.EvalSymlinks(parent)
	}
	return filepath.Join(parent, filepath.Base(dir)), err
}

// Run repairs the tunnel until ctx is done. It then leaves the tunnel running if inUse returns true.
func (t *Tunnel) Run(ctx context.Context, inUse func() bool) {
	if t.cfg.Absent != "" {
		<-ctx.Done()
		return
	}
	var saving sync.WaitGroup
	saving.Go(func() { t.keepSaved(ctx) })
	pause := checkInterval
	for signal.Pause(ctx, pause) {
		// change checks and repairs the tunnel after it has called the function.
		t.change(func() { pause = checkInterval + time.Duration(len(t.peers))*checkIntervalPerPeer })
	}
	saving.Wait()
	t.mu.Lock()
	defer t.mu.Unlock()
	if inUse() {
		return
	}
	if len(t.peers) > 1 && t.link.precedesOthers() {
		return // Another agent on this machine may have connections through the interface.
	}
	if err := t.close(nil); err != nil {
		t.cfg.Logger.Error("failed to remove the tunnel", "error", err)
	}
}

// change calls f with t.mu held, and applies the result to the machine.
func (t *Tunnel) change(f func()) {
	if t.cfg.Absent != "" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
	t.check()
}

// Network returns the latest settings that were applied.
func (t *Tunnel) Network() api.NodeNetwork { return t.report.Load().network }

// SetNetwork puts the private address on the machine. If that fails, Fingerprint says why.
func (t *Tunnel) SetNetwork(n api.NodeNetwork) {
	if n != t.Network() {
		t.change(func() {
			t.saved.Network = n
			t.saveSoon()
		})
	}
}

// NodeRemoved closes the tunnel for good, because the node no longer belongs to the cluster.
func (t *Tunnel) NodeRemoved() {
	t.change(func() {
		t.removed = true
		t.peers, t.saved.Version = nil, ""
		t.saveSoon()
	})
}

// PeersVersion implements link.Tunnel.
func (t *Tunnel) PeersVersion() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.saved.Version
}

// ApplyPeers implements link.Tunnel.
func (t *Tunnel) ApplyPeers(u *rpc.PeersUpdate) (err error) {
	t.change(func() {
		peers := map[netip.Addr]rpc.TunnelPeer{}
		if !u.Full {
			maps.Copy(peers, t.peers)
		}
		err = u.Peers.ApplyTo(peers)
		if err != nil {
			return
		}
		for address, p := range peers {
			old, known := t.peers[address]
			if !known {
				continue
			}
			if old.Endpoint != p.Endpoint || old.External != p.External {
				delete(t.tried, p.Key)
				t.moved[p.Key] = true
			}
		}
		t.removed = false // A restored backup can bring a node back.
		t.peers, t.saved.Version = peers, u.Version
		t.saveSoon()
	})
	return err
}

// Fingerprint implements client.Tunnel. A node whose tunnel is down still claims one, so that no other node sends to it
// without encryption.
func (t *Tunnel) Fingerprint(n *api.Node) {
	r := t.report.Load()
	if t.cfg.Absent == "" {
		n.Tunnel = api.NodeTunnel{PublicKey: t.publicKey.String(), Port: r.port}
	}
	for name, value := range map[string]string{api.AttributeTunnel: string(r.kind),
		api.AttributeTunnelTrouble: r.trouble, api.AttributeSilentPeers: r.silent} {
		if value != "" {
			n.Attributes[name] = value
		}
	}
}

// check makes the machine match the settings and the peers, and updates the report.
func (t *Tunnel) check() {
	err := t.reconcile()
	r := report{kind: api.TunnelUserspace, port: t.saved.Slot.port(), network: t.saved.Network}
	if t.link.kernel {
		r.kind = api.TunnelKernel
	}
	if err != nil {
		r.trouble = fmt.Sprintf("%.300s", err)
	} else {
		r.silent = t.contacts.silent(time.Now())
	}
	old := t.report.Swap(&r)
	if r.trouble != old.trouble && err != nil {
		t.cfg.Logger.Error("the tunnel is down, retrying", "error", err)
	}
	if r.silent != old.silent && r.silent != "" {
		t.cfg.Logger.Warn("no response through the tunnel. See 'cube cluster status'", "peers", r.silent)
	}
	firstReport := old.kind == ""
	changed := r.port != old.port || r.trouble != old.trouble || r.silent != old.silent
	if changed && !firstReport {
		t.cfg.Changed()
	}
}

func (t *Tunnel) reconcile() error {
	network := t.saved.Network
	if _, err := os.Stat(t.cfg.Dir); errors.Is(err, os.ErrNotExist) {
		return errors.Join(fmt.Errorf("%s was deleted. Restart the agent", t.cfg.Dir), t.close(baseRoutes(network)))
	}
	if t.removed {
		return t.close(baseRoutes(network))
	}
	t.chooseEndpoints(time.Now())
	peers := t.wantedPeers()
	var err error
	t.link, err = claimLink(t.cfg.Dir, t.saved.Slot)
	if err != nil {
		if len(peers) == 0 && network.Address.IsValid() {
			err = nil // A single node only needs its address.
		}
		return cmp.Or(t.saved.Slot.addRoutes(baseRoutes(network)), err)
	}
	subnet := t.saved.Subnet
	if t.cfg.Subnet != nil {
		subnet = cmp.Or(t.cfg.Subnet(), subnet)
	}
	if t.link.slot != t.saved.Slot || subnet != t.saved.Subnet {
		t.saved.Slot, t.saved.Subnet = t.link.slot, subnet
		t.saveSoon()
	}
	// A removed peer must lose access even if the routes can't be changed.
	mtuErr := t.link.setMTU(t.wantedMTU(peers))
	routesErr := t.link.slot.setRoutes(wantedRoutes(network, t.link, subnet, peers))
	peersErr := t.syncDevice(peers)
	return cmp.Or(mtuErr, routesErr, peersErr)
}

// close removes the process, the interface and all routes except the given ones.
func (t *Tunnel) close(keep []route) error {
	t.contacts = nil
	if t.link.index == 0 {
		return nil
	}
	err := remove(t.cfg.Dir, func(r route) bool { return slices.Contains(keep, r) })
	if err == nil {
		t.link = link{kernel: t.link.kernel}
	}
	return err
}

// Stop removes the tunnel that an agent has left running in dir. The other nodes' addresses stay unreachable, so that
// remaining instances can't send to them without encryption.
func Stop(dir string) (err error) {
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	dir, err = absolute(dir)
	if err != nil {
		return err
	}
	return remove(dir, route.unreachable)
}

// Uninstall is like Stop, but leaves no routes, even if the interface is already gone.
func Uninstall(dir string) error {
	if err := Stop(dir); err != nil {
		return err
	}
	var saved savedState
	data, _ := os.ReadFile(filepath.Join(dir, stateFile))
	if err := json.Unmarshal(data, &saved); err != nil {
		return nil
	}
	if l, err := saved.Slot.link(); err != nil || l.index != 0 { // Another agent has taken the slot.
		return err
	}
	_, err := saved.Slot.pruneRoutes(func(route) bool { return false })
	return err
}

func remove(dir string, keep func(route) bool) error {
	process{dir}.kill()
	l, found, err := findLink(dir)
	if !found {
		return err
	}
	// The routes go first, because another agent can take the slot as soon as the interface is gone.
	_, err = l.slot.pruneRoutes(keep)
	return errors.Join(err, l.delete())
}
