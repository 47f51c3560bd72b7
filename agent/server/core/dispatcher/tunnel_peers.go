package dispatcher

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

const (
	// peerSpacing is the pause between versions of the peer list, per node. Each version goes to every node, so this
	// limits a cluster to 2,500 responses a second. With 5,000 nodes, a removal waits for two seconds at most.
	peerSpacing = 400 * time.Microsecond
	// maxHeldVersions is how many versions in a row may wait for a later one while nodes keep joining. On a slow host,
	// telling all nodes about each would take the CPU time that the others need to join.
	maxHeldVersions = 9
	// maxPeerVersions is how many versions a node can be behind before it gets the full list.
	maxPeerVersions = 256
)

// peerFeed publishes the latest peerList.
type peerFeed struct {
	list    atomic.Pointer[peerList]
	stored  signal.Broadcast // notified for every list
	changed signal.Broadcast // notified only for a new version or epoch
}

// peerList holds the nodes that have a tunnel, and the latest changes to them. It is immutable.
type peerList struct {
	epoch   uint32
	index   uint64
	nodes   int // including those without a tunnel
	version string
	peers   map[netip.Addr]rpc.TunnelPeer
	encoded rpc.PeerList
	history []peerChanges // oldest first
	urgent  bool          // the previous list has a peer that this one removes or changes
}

// peerChanges leads from a version to the next one.
type peerChanges struct {
	from    string
	encoded rpc.PeerList
}

// TrackTunnelPeers keeps the list for TunnelPeers up to date until ctx is done.
func (s *Service) TrackTunnelPeers(ctx context.Context) error {
	var pace peerPace
	list := &peerList{}
	for {
		nodes := s.replica.Watch(fsm.WatchKey{Table: fsm.TableNodes})
		members := s.replica.Watch(fsm.WatchKey{Table: fsm.TableTrust})
		old := list
		list = old.next(s.replica.Snapshot())
		s.tunnels.list.Store(list)
		s.tunnels.stored.Notify()
		changed := list.version != old.version
		urgent := list.urgent || list.epoch != old.epoch
		if pace.announce(changed, urgent) {
			s.tunnels.changed.Notify()
		}
		signal.Pause(ctx, time.Duration(list.nodes)*peerSpacing)
		if pace.streak > 0 && ctx.Err() == nil {
			continue // to announce what was held, and to notice the end of the streak
		}
		select {
		case <-nodes:
		case <-members:
		case <-ctx.Done():
			return nil
		}
	}
}

// peerPace decides when the waiting nodes hear of a new list. The longer nodes keep joining, the less often that is.
type peerPace struct {
	streak int // lists in a row that had changes
	held   int // those of them since the last announcement
}

// announce records a list, and reports whether to wake the nodes. For every four lists in a streak, it holds back one
// more before the next announcement.
func (p *peerPace) announce(changed, urgent bool) bool {
	if !changed {
		urgent = urgent || p.held > 0
		*p = peerPace{}
		return urgent
	}
	p.streak++
	if !urgent && p.held < min(p.streak/4, maxHeldVersions) {
		p.held++
		return false
	}
	p.held = 0
	return true
}

// TunnelPeers implements rpc.Dispatcher. Any server can serve the request from its local state.
func (s *Service) TunnelPeers(ctx context.Context, r *rpc.PeersRequest) (*rpc.PeersUpdate, error) {
	if err := s.replica.AwaitIndex(ctx, r.Index); err != nil {
		return nil, err
	}
	for {
		stored, wake := s.tunnels.stored.Wait(), s.tunnels.changed.Wait()
		list, snapshot := s.tunnels.list.Load(), s.replica.Snapshot()
		latest := max(snapshot.TableIndex(fsm.WatchKey{Table: fsm.TableNodes}),
			snapshot.TableIndex(fsm.WatchKey{Table: fsm.TableTrust}))
		switch {
		case snapshot.Epoch() != r.Epoch:
			return nil, api.Errorf(api.CodeUnavailable, "the cluster was restored from a snapshot")
		case list == nil || list.epoch != r.Epoch || list.index < min(r.Index, latest):
			wake = stored // An older list could bring back a removed node.
		case list.version != r.Version:
			u := list.since(r.Version)
			// The budget keeps a node from filling the server's memory with copies of the list.
			return u, s.writes.spend(ctx, r.Node, len(u.Peers))
		}
		if !signal.Wait(ctx, wake, time.Time{}) {
			return nil, ctx.Err()
		}
	}
}

// next returns the list for a later snapshot.
func (l *peerList) next(snapshot *fsm.Snapshot) *peerList {
	next := &peerList{epoch: snapshot.Epoch(), index: snapshot.Index(), history: l.history,
		peers: make(map[netip.Addr]rpc.TunnelPeer, len(l.peers)), encoded: make(rpc.PeerList, 0, len(l.encoded))}
	var changes rpc.PeerList
	for n := range snapshot.Nodes() {
		next.nodes++
		if p, ok := tunnelPeer(snapshot, n); ok {
			next.peers[p.Address] = p
			next.encoded = next.encoded.Append(p)
			if l.peers[p.Address] != p {
				changes = changes.Append(p)
			}
		}
	}
	for address, p := range l.peers {
		next.urgent = next.urgent || next.peers[address] != p
		if _, kept := next.peers[address]; !kept {
			changes = changes.Append(rpc.TunnelPeer{Address: address})
		}
	}
	sum := sha256.Sum256(next.encoded)
	next.version = hex.EncodeToString(sum[:16])
	if l.version != "" && !bytes.Equal(l.encoded, next.encoded) {
		dropped := max(0, len(l.history)+1-maxPeerVersions)
		next.history = slices.Concat(l.history[dropped:], []peerChanges{{l.version, changes}})
	}
	return next
}

// tunnelPeer also accepts nodes that are down. They may only have lost the servers, and still serve traffic.
func tunnelPeer(snapshot *fsm.Snapshot, n *api.Node) (_ rpc.TunnelPeer, ok bool) {
	if !n.Network.Address.IsValid() || n.Network.Network != snapshot.Network() {
		return rpc.TunnelPeer{}, false
	}
	key, valid := n.Tunnel.Key()
	host, err := netip.ParseAddr(n.Address)
	member := snapshot.MemberKey(n.ID)
	p := rpc.TunnelPeer{Address: n.Network.Address, Key: key, BehindNAT: n.BehindNAT(),
		Endpoint: netip.AddrPortFrom(host.Unmap(), n.Tunnel.Port)}
	if external, _ := netip.ParseAddr(n.ExternalAddress()); !snapshot.Network().Prefix().Contains(external) {
		p.External = external
	}
	revoked := member != nil && member.Revoked
	return p, valid && err == nil && !revoked
}

// since returns the update for a node that has the given version.
func (l *peerList) since(version string) *rpc.PeersUpdate {
	u := &rpc.PeersUpdate{Index: l.index, Version: l.version}
	size := 0
	for i, step := range slices.Backward(l.history) {
		size += len(step.encoded)
		if size > len(l.encoded) {
			break
		}
		if step.from == version {
			u.Peers = make(rpc.PeerList, 0, size)
			for _, step := range l.history[i:] {
				u.Peers = append(u.Peers, step.encoded...)
			}
			return u
		}
	}
	u.Full, u.Peers = true, l.encoded
	return u
}
