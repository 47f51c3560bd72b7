package vip

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"cube/client/driver"
)

const (
	tablePrefix = "cube-"
	// stampChain has one rule, whose comment identifies the table's contents.
	stampChain = "stamp"
	// bufferSize is for the netlink socket, which must hold a whole transaction.
	bufferSize = 16 << 20
	// elementsPerMessage keeps a list of set elements below netlink's limit of 64 KiB.
	elementsPerMessage = 500
)

// Redirect specifies which sockets receive a block's traffic, and how other nodes reach the instances.
type Redirect struct {
	// LAN is the address at which private networks may reach private ports. It is only set on a node without a tunnel.
	LAN    netip.Addr
	DNS    Ports // bound to Block.DNS
	Proxy  Ports // bound to Block.DNS
	Proxy6 Ports // bound to the IPv6 equivalent of Block.DNS; zero if IPv6 is unavailable
}

// Ports holds the port numbers for a TCP and a UDP socket.
type Ports struct{ TCP, UDP uint16 }

// Install replaces the block's nftables table atomically. Existing connections are unaffected as long as r still
// includes their sockets. The table outlives the process.
func (b *Block) Install(r Redirect, members []driver.Member) error {
	chains := b.chains(r)
	err := b.createTable(chains, r, members)
	if errors.Is(err, unix.EOPNOTSUPP) { // Before Linux 5.11, a packet that hasn't been routed can only be dropped.
		for i := range chains[0].rules {
			chains[0].rules[i] = rule{}.drop()
		}
		err = b.createTable(chains, r, members)
	}
	if err != nil {
		return fmt.Errorf("failed to create nftables table %s: %w", b.table().Name, err)
	}
	if err := b.deleteStaleFlows(r); err != nil {
		return fmt.Errorf("failed to delete stale conntrack entries: %w", err)
	}
	return nil
}

func (b *Block) createTable(chains []chain, r Redirect, members []driver.Member) error {
	conn, err := openTransactions()
	if err != nil {
		return err
	}
	defer func() { _ = conn.CloseLasting() }()
	conn.DelTable(conn.AddTable(b.table())) // Deleting a missing table would fail the transaction.
	conn.AddTable(b.table())
	for _, s := range append(setsOf(nil), refusalSets()...) {
		if err := conn.AddSet(s.in(b.table()), nil); err != nil {
			return err
		}
	}
	for _, c := range chains {
		conn.AddChain(c.Chain)
		for _, rule := range c.rules {
			conn.AddRule(&nftables.Rule{Table: c.Table, Chain: c.Chain, Exprs: rule})
		}
	}
	return b.commit(conn, r, members)
}

// SetMembers atomically replaces the members of a table that was installed with r. Calls must not overlap.
func (b *Block) SetMembers(r Redirect, members []driver.Member) (err error) {
	if b.updates == nil {
		if b.updates, err = openTransactions(); err != nil {
			return err
		}
	}
	if err = b.commit(b.updates, r, members); err != nil { // The socket may have unread replies.
		_ = b.updates.CloseLasting()
		b.updates = nil
	}
	return err
}

// commit fills the sets, stamps the table and ends the transaction.
func (b *Block) commit(conn *nftables.Conn, r Redirect, members []driver.Member) error {
	for _, s := range setsOf(members) {
		conn.FlushSet(s.in(b.table()))
		for elements := range slices.Chunk(s.elements, elementsPerMessage) {
			if err := conn.SetAddElements(s.in(b.table()), elements); err != nil {
				return err
			}
		}
	}
	c := conn.AddChain(&nftables.Chain{Table: b.table(), Name: stampChain})
	conn.FlushChain(c)
	conn.AddRule(&nftables.Rule{Table: c.Table, Chain: c, Exprs: rule{}.accept(), UserData: stamp(r, members)})
	return conn.Flush()
}

func openTransactions() (*nftables.Conn, error) {
	return nftables.New(nftables.AsLasting(), nftables.WithSockOptions(func(c *netlink.Conn) error {
		return errors.Join(c.SetReadBuffer(bufferSize), c.SetWriteBuffer(bufferSize))
	}))
}

func stamp(r Redirect, members []driver.Member) []byte {
	return comment(fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, r, members))))
}

func comment(text string) []byte { return userdata.AppendString(nil, userdata.TypeComment, text) }

// Installed reports whether the table is still complete and up to date. Firewalls flush all tables when they reload,
// and some then restore a saved copy.
func (b *Block) Installed(r Redirect, members []driver.Member) bool {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return false
	}
	defer conn.Close()
	// This runs every second. Package nftables would make a request for each chain, and decode every rule.
	found, _ := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETRULE,
			Flags: netlink.Request | netlink.Dump},
		Data: encode(nfgenmsg(unix.NFPROTO_INET), func(e *netlink.AttributeEncoder) {
			e.String(unix.NFTA_RULE_TABLE, b.table().Name)
		})})
	count, want := 1, stamp(r, members)
	for _, c := range b.chains(r) {
		count += len(c.rules)
	}
	return len(found) == count &&
		slices.ContainsFunc(found, func(m netlink.Message) bool { return bytes.Contains(m.Data, want) })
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
