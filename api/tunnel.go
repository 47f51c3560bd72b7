package api

import (
	"encoding/base64"
	"net/netip"
	"strings"
)

// DefaultTunnelPort is the UDP port of the first tunnel on a machine. Further agents take the following ports.
const DefaultTunnelPort = 5558

// These attributes describe a node's tunnel.
const (
	AttributeTunnel        = "tunnel.kind"    // a TunnelKind
	AttributeTunnelTrouble = "tunnel.trouble" // why the node can't run its tunnel
	AttributeSilentPeers   = "tunnel.silent"  // see Node.SilentPeers
)

// TunnelKind says what runs a node's tunnel, or why the node has none.
type TunnelKind string

// Only nodes of the first two kinds have a tunnel.
const (
	TunnelKernel       TunnelKind = "kernel"
	TunnelUserspace    TunnelKind = "userspace"
	TunnelDev          TunnelKind = "none-dev"
	TunnelLoopback     TunnelKind = "none-loopback"
	TunnelUnprivileged TunnelKind = "none-unprivileged"
	TunnelRemoteEngine TunnelKind = "none-remote-engine"
)

const (
	// MaxSilentPeers is the maximum length of Node.SilentPeers.
	MaxSilentPeers = 64
	// MaxProbedPeers is the maximum length of FactsRequest.Peers.
	MaxProbedPeers = 128
)

// Key decodes the public key. ok is false if the key or the port is invalid. Each key has only one valid spelling.
func (t NodeTunnel) Key() (key [32]byte, ok bool) {
	raw, _ := base64.StdEncoding.DecodeString(t.PublicKey)
	copy(key[:], raw)
	if t.Port == 0 || key == [32]byte{} {
		return key, false
	}
	canonical := base64.StdEncoding.EncodeToString(key[:]) == t.PublicKey
	return key, canonical
}

// SilentPeers returns the private addresses to which the node sends through its tunnel without getting a response.
func (n *Node) SilentPeers() (peers []netip.Addr) {
	const maxLength = MaxSilentPeers * len("255.255.255.255 ")
	list := n.Attributes[AttributeSilentPeers]
	list = list[:min(len(list), maxLength)]
	for text := range strings.FieldsSeq(list) {
		if len(peers) >= MaxSilentPeers {
			break
		}
		if address, err := netip.ParseAddr(text); err == nil {
			peers = append(peers, address)
		}
	}
	return peers
}

// AttributeExternalAddress holds the value of Node.ExternalAddress.
const AttributeExternalAddress = "network.external_address"

// ExternalAddress returns the address at which other networks reach a node that has a private address, or "". Like
// Address, it is the node's own claim.
func (n *Node) ExternalAddress() string {
	address, _ := netip.ParseAddr(n.Attributes[AttributeExternalAddress])
	if !address.IsGlobalUnicast() || address.Zone() != "" {
		return ""
	}
	return address.Unmap().String()
}

// BehindNAT reports whether the servers see the node at another address than the one that it advertises.
func (n *Node) BehindNAT() bool {
	seenElsewhere := n.SourceAddress != "" && n.SourceAddress != n.Address
	return seenElsewhere || n.ExternalAddress() != ""
}
