package vip

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"cube/client/driver"
)

// This file does for a sandbox what Docker's rules do for a container: it publishes its ports, and lets it call out.
// It decides nothing, because the filter chains have judged each packet before.

// portMaps returns the maps from the sandboxes' private and public host ports to their own addresses and ports.
func portMaps(members []driver.Member) (private, public *set) {
	private = ip4.newSet("private_targets", ip4.destination(), protocolField(), portField())
	public = ip4.newSet("public_targets", protocolField(), portField())
	private.value = nftables.MustConcatSetType(nftables.TypeIPAddr, nftables.TypeInetService)
	public.value = private.value
	for _, m := range members {
		for _, p := range m.Ports {
			target := concat(m.Address.AsSlice(), portBytes(p.To))
			for _, host := range m.HostsOf(p) {
				if !m.Sandbox || !host.Is4() {
					continue
				}
				if p.Public || host.IsUnspecified() {
					public.put(concat(protocolOf(p), portBytes(p.Number)), target)
				} else {
					private.put(concat(host.AsSlice(), protocolOf(p), portBytes(p.Number)), target)
				}
			}
		}
	}
	return private, public
}

func (b *Block) publishRules() []rule {
	private, public := portMaps(nil)
	translate := func(r rule, targets *set) rule {
		return r.and(targets.loadKey()...).and(
			&expr.Lookup{SourceRegister: 1, DestRegister: 1, IsDestRegSet: true, SetName: targets.name},
			&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(ip4), RegAddrMin: 1, RegProtoMin: unix.NFT_REG32_01})
	}
	// A public port 53 must not replace the DNS server on a gateway.
	return []rule{translate(nil, private), translate(rule{}.toMachine().to(b.network.Containers()).negated(), public)}
}

// masqueradeRules replace the sources that the receiver couldn't answer.
func (b *Block) masqueradeRules() []rule {
	var all rule
	asGateway := func(from netip.Prefix) rule {
		return all.outInterface(b.links()).from(from).and(&expr.Immediate{Register: 1, Data: b.DNS().AsSlice()},
			&expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(ip4), RegAddrMin: 1})
	}
	return []rule{
		asGateway(loopback()),
		asGateway(b.Prefix()),
		all.listed(ip4.memberSets(nil).sandboxes).and(&expr.Masq{}),
		// Docker only masquerades IPv6 since version 27, and only the addresses that it has assigned.
		all.from(IPv6Prefix(b.Prefix())).outInterface(b.Bridge()).negated().
			to(IPv6Prefix(b.network.Prefix())).negated().
			and(&expr.Masq{}),
	}
}

func loopback() netip.Prefix { return netip.MustParsePrefix("127.0.0.0/8") }
