package vip

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

const (
	tablePrefix = "cube-"
	// natPriority places the NAT rules before Docker's, which would claim port 53 if a container published it.
	natPriority = -110
)

// Redirect specifies which interface may access a block and which sockets receive its traffic.
type Redirect struct {
	Bridge string // the containers' interface; the host itself is always allowed
	DNS    Ports  // bound to Block.DNS
	Proxy  Ports  // bound to Block.DNS
	Proxy6 Ports  // bound to the IPv6 equivalent of Block.DNS; zero if IPv6 is unavailable
}

// Ports holds the port numbers for a TCP and a UDP socket.
type Ports struct{ TCP, UDP uint16 }

// Install replaces the block's nftables table atomically. Existing connections are unaffected as long as r still
// includes their sockets. The table outlives the process.
func (b *Block) Install(r Redirect) error {
	var conn nftables.Conn
	conn.DelTable(conn.AddTable(b.table())) // Deleting a missing table would fail the transaction.
	conn.AddTable(b.table())
	for _, c := range b.chains(r) {
		conn.AddChain(c.Chain)
		for _, rule := range c.rules {
			conn.AddRule(&nftables.Rule{Table: c.Table, Chain: c.Chain, Exprs: rule})
		}
	}
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("failed to create nftables table %s: %w", b.table().Name, err)
	}
	if err := b.deleteStaleFlows(r); err != nil {
		return fmt.Errorf("failed to delete stale conntrack entries: %w", err)
	}
	return nil
}

// Installed reports whether the table still has the rules for r. Firewalls flush all tables when they reload, and some
// then restore a saved copy, which has outdated ports.
func (b *Block) Installed(r Redirect) bool {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return false
	}
	defer func() { _ = conn.CloseLasting() }()
	for _, c := range b.chains(r) {
		found, err := conn.GetRules(c.Table, c.Chain)
		if err != nil || len(found) != len(c.rules) {
			return false
		}
		for i, want := range c.rules {
			if rule(found[i].Exprs).target() != want.target() {
				return false
			}
		}
	}
	return true
}

func (b *Block) table() *nftables.Table {
	return &nftables.Table{Family: nftables.TableFamilyINet, Name: tablePrefix + b.first.String()}
}

func (b *Block) deleteTable() error {
	var conn nftables.Conn
	conn.DelTable(conn.AddTable(b.table()))
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("failed to delete nftables table %s: %w", b.table().Name, err)
	}
	return nil
}

// installedBlocks returns the first address of each block that has a table.
func installedBlocks() (list []netip.Addr, err error) {
	var conn nftables.Conn
	tables, err := conn.ListTablesOfFamily(nftables.TableFamilyINet)
	if err != nil {
		return nil, fmt.Errorf("failed to list nftables tables: %w", err)
	}
	for _, t := range tables {
		name, ours := strings.CutPrefix(t.Name, tablePrefix)
		if first, _ := netip.ParseAddr(name); ours && first.Is4() {
			list = append(list, first)
		}
	}
	return list, nil
}

type chain struct {
	*nftables.Chain
	rules []rule
}

func (b *Block) chains(r Redirect) []chain {
	v4, v6, local := b.Prefix(), b.prefix6(), b.DNS()
	nat := []rule{
		to(netip.PrefixFrom(local, 32)).protocol(unix.IPPROTO_UDP).port(53).dnat(local, r.DNS.UDP),
		to(netip.PrefixFrom(local, 32)).protocol(unix.IPPROTO_TCP).port(53).dnat(local, r.DNS.TCP),
		to(v4).protocol(unix.IPPROTO_TCP).dnat(local, r.Proxy.TCP),
		to(v4).protocol(unix.IPPROTO_UDP).dnat(local, r.Proxy.UDP),
		to(v4).protocol(unix.IPPROTO_ICMP).dnat(local, 0), // Answer pings, which users often try.
	}
	if r.Proxy6 != (Ports{}) {
		nat = append(nat,
			to(v6).protocol(unix.IPPROTO_TCP).dnat(IPv6(local), r.Proxy6.TCP),
			to(v6).protocol(unix.IPPROTO_UDP).dnat(IPv6(local), r.Proxy6.UDP),
			to(v6).protocol(unix.IPPROTO_ICMPV6).dnat(IPv6(local), 0))
	}
	// Without these rules, any host on the LAN could reach the block by routing through this machine.
	guard := []rule{to(v4).notFrom("lo").notFrom(r.Bridge).drop(), to(v6).notFrom("lo").notFrom(r.Bridge).drop()}
	return []chain{
		{&nftables.Chain{Table: b.table(), Name: "guard", Type: nftables.ChainTypeFilter,
			Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRaw}, guard},
		{&nftables.Chain{Table: b.table(), Name: "containers", Type: nftables.ChainTypeNAT,
			Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRef(natPriority)}, nat},
		{&nftables.Chain{Table: b.table(), Name: "node", Type: nftables.ChainTypeNAT,
			Hooknum: nftables.ChainHookOutput, Priority: nftables.ChainPriorityRef(natPriority)}, nat},
	}
}

type rule []expr.Any

// The "to" function begins a rule that matches packets by their destination address.
func to(p netip.Prefix) rule {
	offset, size := uint32(16), uint32(4)
	if p.Addr().Is6() {
		offset, size = 24, 16
	}
	return rule{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1},
		&expr.Cmp{Register: 1, Data: []byte{family(p.Addr())}},
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: size, DestRegister: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: size, Xor: make([]byte, size),
			Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())},
		&expr.Cmp{Register: 1, Data: p.Addr().AsSlice()},
	}
}

func (r rule) protocol(number byte) rule {
	return append(r, &expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, &expr.Cmp{Register: 1, Data: []byte{number}})
}

func (r rule) port(port uint16) rule {
	return append(r, &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: 1},
		&expr.Cmp{Register: 1, Data: portBytes(port)})
}

func (r rule) notFrom(device string) rule {
	name := make([]byte, unix.IFNAMSIZ)
	copy(name, device)
	return append(r, &expr.Meta{Key: expr.MetaKeyIIFNAME, Register: 1},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: name})
}

func (r rule) drop() rule { return append(r, &expr.Verdict{Kind: expr.VerdictDrop}) }

// dnat rewrites the destination address. It also rewrites the port unless the given port is 0.
func (r rule) dnat(addr netip.Addr, port uint16) rule {
	nat := &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(family(addr)), RegAddrMin: 1}
	r = append(r, &expr.Immediate{Register: 1, Data: addr.AsSlice()})
	if port != 0 {
		nat.RegProtoMin = 2
		r = append(r, &expr.Immediate{Register: 2, Data: portBytes(port)})
	}
	return append(r, nat)
}

// target returns the arguments of dnat in a comparable form.
func (r rule) target() (values string) {
	for _, e := range r {
		if immediate, ok := e.(*expr.Immediate); ok {
			values += string(immediate.Data)
		}
	}
	return values
}

func family(addr netip.Addr) byte {
	if addr.Is4() {
		return unix.NFPROTO_IPV4
	}
	return unix.NFPROTO_IPV6
}

func portBytes(port uint16) []byte { return binary.BigEndian.AppendUint16(nil, port) }
