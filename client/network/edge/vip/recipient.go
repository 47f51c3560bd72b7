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
	priority := field{nftables.TypeClassID, func(register uint32) expr.Any {
		return &expr.Meta{Key: expr.MetaKeyPRIORITY, Register: register}
	}}
	ports = ip4.newSet("ports", ip4.destination(), protocolField(), portField())
	recipients = ip4.newSet("recipients", ip4.destination(), protocolField(), portField(), priority)
	for _, m := range members {
		for _, p := range m.Ports {
			for _, host := range m.Hosts {
				if host.Is4() {
					ports.add(host.AsSlice(), protocolOf(p), portBytes(p.Number))
					recipients.add(host.AsSlice(), protocolOf(p), portBytes(p.Number), recipientOf(m.Key.Allocation))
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

// recipientRules copy the recipient's ID into the packet's priority, look it up, and then clear the priority. The
// lookup can't use the header's raw bytes as its key. nft couldn't load a saved rule set with such a key, and the
// machine would boot without its firewall.
func recipientRules() []rule {
	ports, recipients := recipientSets(nil)
	setPriority := &expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: 1}
	return []rule{
		{ipHeader(24, 4), setPriority},
		rule{}.listed(ports).listed(recipients).negated().goTo(answerChain),
		{&expr.Immediate{Register: 1, Data: native(0)}, setPriority},
	}
}
