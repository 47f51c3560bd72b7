package vip

import (
	"encoding/binary"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"cube/api"
	"cube/client/driver"
)

// Ports are reused, and an edge that is cut off keeps its routing table for ever. So each call names the instance that
// it is meant for, and the port's node refuses it if another instance has the port by now.

// recipientHeader starts an IPv4 option of eight bytes, with a type that is reserved for experiments (RFC 4727).
func recipientHeader() []byte { return []byte{158, 8, 0, 0} }

// RecipientOption returns the value of the socket option IP_OPTIONS that names an instance. Programs never see it.
func RecipientOption(id api.ID) string { return string(recipientHeader()) + string(recipientOf(id)) }

// recipientOf shortens an ID. Counters can repeat after a restore, so epochs are spread by Fibonacci hashing.
func recipientOf(id api.ID) []byte {
	return binary.BigEndian.AppendUint32(nil, uint32(id)+id.Epoch()*0x9e3779b9)
}

// recipientSets returns all host ports, and the same with their instances.
func recipientSets(members []driver.Member) (ports, recipients *set) {
	mark := field{nftables.TypeMark, func(register uint32) expr.Any {
		return &expr.Meta{Key: expr.MetaKeyMARK, Register: register}
	}}
	ports = ip4.newSet("ports", ip4.destination(), protocolField(), portField())
	recipients = ip4.newSet("recipients", ip4.destination(), protocolField(), portField(), mark)
	for _, m := range members {
		id := recipientOf(m.Key.Allocation)
		// If a recent nft loads a saved rule set, it converts the mark to the machine's byte order.
		converted := native(binary.BigEndian.Uint32(id))
		for _, p := range m.Ports {
			for _, host := range m.Hosts {
				if host.Is4() {
					ports.add(host.AsSlice(), protocolOf(p), portBytes(p.Number))
					recipients.add(host.AsSlice(), protocolOf(p), portBytes(p.Number), id)
					recipients.add(host.AsSlice(), protocolOf(p), portBytes(p.Number), converted)
				}
			}
		}
	}
	return ports, recipients
}

func ipHeader(offset, length uint32) expr.Any {
	return &expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: length, DestRegister: 1}
}

// checkRecipient sends the packets that name an instance through recipientChain.
func checkRecipient() rule {
	const words = 7 // the length of a header with just this option
	return rule{}.version(ip4).masked(ipHeader(0, 1), []byte{0x0f}, []byte{words}).
		equals(ipHeader(20, 4), recipientHeader()...).and(&expr.Verdict{Kind: expr.VerdictJump, Chain: recipientChain})
}

// recipientRules copy the recipient's ID into the packet's mark, look it up, and then clear the mark. nft couldn't load
// a saved rule set that uses the header's raw bytes as a key, or copies them elsewhere, and the machine would boot
// without its firewall. Only the packets for the block's own ports lose an earlier mark.
func recipientRules() []rule {
	ports, recipients := recipientSets(nil)
	setMark := &expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: 1}
	return []rule{
		rule{}.listed(ports).negated().and(&expr.Verdict{Kind: expr.VerdictReturn}),
		{ipHeader(24, 4), setMark},
		rule{}.listed(recipients).negated().goTo(answerChain),
		{&expr.Immediate{Register: 1, Data: native(0)}, setMark},
	}
}
