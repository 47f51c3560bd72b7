package vip

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// rule is an nftables rule. Each method returns a longer copy, so rules can share a beginning.
type rule []expr.Any

func (r rule) and(more ...expr.Any) rule { return slices.Concat(r, more) }

func (r rule) equals(load expr.Any, value ...byte) rule {
	return r.and(load, &expr.Cmp{Register: 1, Data: value})
}

func (r rule) between(load expr.Any, first, last []byte) rule {
	return r.and(load, &expr.Cmp{Op: expr.CmpOpGte, Register: 1, Data: first},
		&expr.Cmp{Op: expr.CmpOpLte, Register: 1, Data: last})
}

func (r rule) masked(load expr.Any, mask, value []byte) rule {
	return r.and(load).equals(bitwise(mask, make([]byte, len(mask))), value...)
}

func bitwise(mask, xor []byte) expr.Any {
	return &expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: uint32(len(mask)), Mask: mask, Xor: xor}
}

func meta(key expr.MetaKey) expr.Any { return &expr.Meta{Key: key, Register: 1} }

// negated inverts the last condition. A condition on an address still only matches packets of its IP version.
func (r rule) negated() rule {
	rest := r[:len(r)-1]
	if lookup, ok := r[len(r)-1].(*expr.Lookup); ok {
		return rest.and(&expr.Lookup{SourceRegister: 1, SetName: lookup.SetName, Invert: true})
	}
	return rest.and(&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: r[len(r)-1].(*expr.Cmp).Data})
}

func (r rule) version(v ipVersion) rule { return r.equals(meta(expr.MetaKeyNFPROTO), byte(v)) }

func (r rule) from(p netip.Prefix) rule { return r.within(versionOf(p.Addr()).source(), p) }
func (r rule) to(p netip.Prefix) rule   { return r.within(versionOf(p.Addr()).destination(), p) }

func (r rule) within(f field, p netip.Prefix) rule {
	return r.version(versionOf(p.Addr())).
		masked(f.load(1), net.CIDRMask(p.Bits(), p.Addr().BitLen()), p.Addr().AsSlice())
}

func only(addr netip.Addr) netip.Prefix { return netip.PrefixFrom(addr, addr.BitLen()) }

func (r rule) protocol(number byte) rule { return r.equals(protocolField().load(1), number) }
func (r rule) port(port uint16) rule     { return r.equals(portField().load(1), portBytes(port)...) }

func (r rule) fromPorts(first, last uint16) rule {
	return r.between(sourcePortField().load(1), portBytes(first), portBytes(last))
}

// inInterface matches the incoming interface, and outInterface the outgoing one. The name may end in a wildcard.
func (r rule) inInterface(name string) rule {
	return r.equals(meta(expr.MetaKeyIIFNAME), interfaceName(name)...)
}
func (r rule) outInterface(name string) rule {
	return r.equals(meta(expr.MetaKeyOIFNAME), interfaceName(name)...)
}

func interfaceName(name string) []byte {
	if prefix, ok := strings.CutSuffix(name, "*"); ok {
		return []byte(prefix)
	}
	return append([]byte(name), make([]byte, unix.IFNAMSIZ-len(name))...)
}

// toMachine matches packets for any address of this machine. That includes broadcast, anycast and multicast addresses,
// because a UDP socket receives those packets too.
func (r rule) toMachine() rule {
	return r.between(&expr.Fib{Register: 1, FlagDADDR: true, ResultADDRTYPE: true},
		native(unix.RTN_LOCAL), native(unix.RTN_MULTICAST))
}

// toInterface matches packets for an address of the interface on which they arrive.
func (r rule) toInterface() rule {
	return r.equals(&expr.Fib{Register: 1, FlagDADDR: true, FlagIIF: true, ResultADDRTYPE: true},
		native(unix.RTN_LOCAL)...)
}

func (r rule) reply() rule { return r.equals(&expr.Ct{Key: expr.CtKeyDIRECTION, Register: 1}, 1) }

func (r rule) hasBit(load expr.Any, bit uint32) rule {
	return r.masked(load, native(bit), native(0)).negated()
}

func (r rule) state(bit uint32) rule {
	return r.hasBit(&expr.Ct{Key: expr.CtKeySTATE, Register: 1}, bit)
}

// natReply matches the replies of connections with a rewritten address. The direction of other connections can't be
// trusted. If a connection was made while the rules were missing, the kernel assumes that whoever sends the next packet
// is the caller.
func (r rule) natReply() rule {
	const anyNAT = 3 << 4 // IPS_NAT_MASK
	return r.reply().hasBit(&expr.Ct{Key: expr.CtKeySTATUS, Register: 1}, anyNAT)
}

// translated matches connections whose destination has been rewritten.
func (r rule) translated() rule {
	const destinationNAT = 1 << 5 // IPS_DST_NAT
	return r.hasBit(&expr.Ct{Key: expr.CtKeySTATUS, Register: 1}, destinationNAT)
}

// listed matches the packets that are in a set.
func (r rule) listed(s *set) rule {
	return r.and(s.loadKey()...).and(&expr.Lookup{SourceRegister: 1, SetName: s.name})
}

func (r rule) record(s *set) rule {
	return r.and(s.loadKey()...).and(&expr.Dynset{SrcRegKey: 1, SetName: s.name, Operation: unix.NFT_DYNSET_OP_UPDATE,
		Exprs: []expr.Any{&expr.Counter{}}})
}

// admit accepts a packet, and marks it so that the machine's own firewall does too; see OpenHostFirewall.
func (r rule) admit() rule {
	return r.and(meta(expr.MetaKeyMARK), bitwise(native(^admittedMark), native(admittedMark)),
		&expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: 1}).accept()
}

func (r rule) admitted() rule { return r.hasBit(meta(expr.MetaKeyMARK), admittedMark) }

// clampMSS lowers the segment size that a new TCP connection announces to what fits its routes on this machine. A
// task has one MTU, but the tunnel, a VPN or a second card may have a smaller one.
func (r rule) clampMSS() rule {
	const syn, maxSegmentOption = 2, 2
	flags := &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 13, Len: 1, DestRegister: 1}
	return r.protocol(unix.IPPROTO_TCP).masked(flags, []byte{syn}, []byte{0}).negated().and(
		&expr.Rt{Register: 1, Key: expr.RtTCPMSS},
		&expr.Byteorder{SourceRegister: 1, DestRegister: 1, Op: expr.ByteorderHton, Len: 2, Size: 2},
		&expr.Exthdr{SourceRegister: 1, Op: expr.ExthdrOpTcpopt, Type: maxSegmentOption, Offset: 2, Len: 2})
}

func (r rule) accept() rule { return r.and(&expr.Verdict{Kind: expr.VerdictAccept}) }
func (r rule) drop() rule   { return r.and(&expr.Verdict{Kind: expr.VerdictDrop}) }
func (r rule) goTo(chain string) rule {
	return r.and(&expr.Verdict{Kind: expr.VerdictGoto, Chain: chain})
}

// dnat rewrites the destination address. It also rewrites the port unless the given port is 0.
func (r rule) dnat(addr netip.Addr, port uint16) rule {
	nat := &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(versionOf(addr)), RegAddrMin: 1}
	r = r.and(&expr.Immediate{Register: 1, Data: addr.AsSlice()})
	if port != 0 {
		nat.RegProtoMin = 2
		r = r.and(&expr.Immediate{Register: 2, Data: portBytes(port)})
	}
	return r.and(nat)
}

func portBytes(port uint16) []byte { return binary.BigEndian.AppendUint16(nil, port) }
func native(n uint32) []byte       { return binary.NativeEndian.AppendUint32(nil, n) }
