package rpc

import (
	"context"
	"net/netip"

	"cube/internal/protocol/wire"
)

// PeersRequest asks for the changes to the list of nodes that have a tunnel.
type PeersRequest struct {
	Node    string
	Epoch   uint32
	Index   uint64 // the response is at least this recent
	Version string // of the list that the node has; "" if it has none
}

func (r *PeersRequest) sender() string  { return r.Node }
func (r *PeersRequest) sanitize() error { return nil }

// PeersUpdate is the response to a PeersRequest.
type PeersUpdate struct {
	Index   uint64
	Version string // depends only on the list's content, so it is valid on every server
	Full    bool   // Peers replaces the list. Otherwise, it holds changes, oldest first.
	Peers   PeerList
}

// TunnelPeer is a node's end of the tunnel.
type TunnelPeer struct {
	Address   netip.Addr // the private address, which identifies the peer
	Key       [32]byte   // zero if the peer has been removed
	Endpoint  netip.AddrPort
	External  netip.Addr // replaces the endpoint's address in other networks; zero if there is none
	BehindNAT bool
}

// PeerList is a sequence of encoded peers, which a server encodes once for all nodes. Lists can be concatenated.
type PeerList []byte

// Append adds a peer to the list.
func (l PeerList) Append(p TunnelPeer) PeerList {
	w := wire.Writer{B: l}
	w.Bytes(p.Address.AsSlice())
	w.Bytes(p.Key[:])
	w.Bytes(p.Endpoint.Addr().AsSlice())
	w.Uint16(p.Endpoint.Port())
	w.Bool(p.BehindNAT)
	w.Bytes(p.External.AsSlice())
	return w.B
}

// ApplyTo adds, replaces and removes the list's peers in a map by private address.
func (l PeerList) ApplyTo(peers map[netip.Addr]TunnelPeer) error {
	r := wire.Reader{B: l}
	for len(r.B) > 0 {
		var p TunnelPeer
		p.Address, _ = netip.AddrFromSlice(r.Bytes())
		copy(p.Key[:], r.Bytes())
		host, _ := netip.AddrFromSlice(r.Bytes())
		p.Endpoint = netip.AddrPortFrom(host, r.Uint16())
		p.BehindNAT = r.Bool()
		p.External, _ = netip.AddrFromSlice(r.Bytes())
		switch {
		case r.Err != nil:
			return r.Err
		case p.Key == [32]byte{}:
			delete(peers, p.Address)
		default:
			peers[p.Address] = p
		}
	}
	return nil
}

func (d dispatcher) TunnelPeers(ctx context.Context, r *PeersRequest) (*PeersUpdate, error) {
	return peersMethod().call(ctx, d.call, r)
}

func peersMethod() method[PeersRequest, PeersUpdate] {
	return method[PeersRequest, PeersUpdate]{
		"tunnel-peers", jsonCoder[PeersRequest](), binaryCoder(encodePeersUpdate, decodePeersUpdate)}
}

func encodePeersUpdate(u *PeersUpdate) []byte {
	w := newLayoutWriter(64 + len(u.Peers))
	w.Uvarint(u.Index)
	w.String(u.Version)
	w.Bool(u.Full)
	w.Bytes(u.Peers)
	return w.B
}

func decodePeersUpdate(b []byte) (*PeersUpdate, error) {
	r := newLayoutReader(b)
	u := &PeersUpdate{Index: r.Uvarint(), Version: r.String(), Full: r.Bool(), Peers: r.Bytes()}
	return u, r.done()
}
