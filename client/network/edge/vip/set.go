package vip

import (
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// ipVersion is one of netfilter's protocol families.
type ipVersion byte

const (
	ip4 ipVersion = unix.NFPROTO_IPV4
	ip6 ipVersion = unix.NFPROTO_IPV6
)

func versionOf(addr netip.Addr) ipVersion {
	if addr.Is4() {
		return ip4
	}
	return ip6
}

// prefix returns a part of the private network in this version.
func (v ipVersion) prefix(p netip.Prefix) netip.Prefix {
	if v == ip4 {
		return p
	}
	return IPv6Prefix(p)
}

func (v ipVersion) source() field {
	if v == ip4 {
		return header(nftables.TypeIPAddr, expr.PayloadBaseNetworkHeader, 12)
	}
	return header(nftables.TypeIP6Addr, expr.PayloadBaseNetworkHeader, 8)
}

func (v ipVersion) destination() field {
	if v == ip4 {
		return header(nftables.TypeIPAddr, expr.PayloadBaseNetworkHeader, 16)
	}
	return header(nftables.TypeIP6Addr, expr.PayloadBaseNetworkHeader, 24)
}

// newSet returns an empty set that only matches packets of this version.
func (v ipVersion) newSet(name string, key ...field) *set {
	if v == ip6 {
		name += "6"
	}
	return &set{name: name, key: key, requires: rule{}.version(v)}
}

// field is a part of a packet.
type field struct {
	kind nftables.SetDatatype
	load func(register uint32) expr.Any
}

func header(kind nftables.SetDatatype, base expr.PayloadBase, offset uint32) field {
	return field{kind, func(register uint32) expr.Any {
		return &expr.Payload{Base: base, Offset: offset, Len: kind.Bytes, DestRegister: register}
	}}
}

func sourceMACField() field { return header(nftables.TypeEtherAddr, expr.PayloadBaseLLHeader, 6) }
func portField() field      { return header(nftables.TypeInetService, expr.PayloadBaseTransportHeader, 2) }

func sourcePortField() field {
	return header(nftables.TypeInetService, expr.PayloadBaseTransportHeader, 0)
}

func protocolField() field {
	return field{nftables.TypeInetProto, func(register uint32) expr.Any {
		return &expr.Meta{Key: expr.MetaKeyL4PROTO, Register: register}
	}}
}

// set is an nftables set. In its keys, each field is padded to a multiple of four bytes.
type set struct {
	name     string
	key      []field
	value    nftables.SetDatatype // only set for a map
	requires rule                 // matches the packets that have the fields
	elements []nftables.SetElement
	// If limit is not 0, rules add up to that many elements, which expire.
	limit uint32
}

func (s *set) add(fields ...[]byte) { s.put(concat(fields...), nil) }

func (s *set) put(key, value []byte) {
	s.elements = append(s.elements, nftables.SetElement{Key: key, Val: value})
}

func concat(fields ...[]byte) (joined []byte) {
	for _, f := range fields {
		padding := (4 - len(f)%4) % 4 // up to a multiple of four bytes
		joined = append(joined, f...)
		joined = append(joined, make([]byte, padding)...)
	}
	return joined
}

// loadKey loads a packet's key into register 1 and those after it.
func (s *set) loadKey() rule {
	r, register := s.requires, uint32(unix.NFT_REG32_00)
	for _, f := range s.key {
		r = r.and(f.load(register))
		register += (f.kind.Bytes + 3) / 4
	}
	return r
}

func (s *set) inTable(table *nftables.Table) *nftables.Set {
	var kinds []nftables.SetDatatype
	for _, f := range s.key {
		kinds = append(kinds, f.kind)
	}
	out := &nftables.Set{Table: table, Name: s.name, KeyType: nftables.MustConcatSetType(kinds...), Size: s.limit}
	out.DataType = s.value
	out.IsMap = s.value.Bytes > 0
	if s.limit > 0 {
		out.Dynamic = true
		out.HasTimeout = true
		out.Timeout = time.Minute
	}
	return out
}
