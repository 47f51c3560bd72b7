package vip

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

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
	// renewInterval is how long the protected table keeps its name.
	renewInterval = time.Minute
)

// Redirect specifies which sockets receive a block's traffic, and how other nodes reach the instances.
type Redirect struct {
	// LAN is the address at which private networks may reach private ports. It is only set on a node without a tunnel.
	LAN netip.Addr
	// NoRouter has the interfaces that only forward packets to sandboxes, separated by spaces; see EnsureForwarding.
	NoRouter string
	// NoRouter6 says that the machine only forwards IPv6 for tasks; see OwnsIPv6Forwarding.
	NoRouter6 bool
	DNS       Ports // bound to Block.DNS
	Proxy     Ports // bound to Block.DNS
	Proxy6    Ports // bound to the IPv6 equivalent of Block.DNS; zero if IPv6 is unavailable
}

// Ports holds the port numbers for a TCP and a UDP socket.
type Ports struct{ TCP, UDP uint16 }

// Install replaces the block's nftables table atomically. Existing connections are unaffected as long as r still
// includes their sockets. The table outlives the process, and has a protected copy until Close.
func (b *Block) Install(r Redirect, members []driver.Member) error {
	if err := b.replaceTables(r, members); err != nil {
		return err
	}
	b.members = members
	if err := b.deleteStaleFlows(r); err != nil {
		return fmt.Errorf("failed to delete stale conntrack entries: %w", err)
	}
	return nil
}

// Renew replaces the tables once in a while, for two reasons. The new rules cover any new bridges. And the protected
// table gets a new name: a saved rule set includes that table, and can't be loaded while a table of that name exists.
func (b *Block) Renew(r Redirect, members []driver.Member) error {
	if time.Since(b.createdAt) < renewInterval {
		return nil
	}
	return b.replaceTables(r, members)
}

// Close removes the protected table. A process must call it once it no longer follows the members.
func (b *Block) Close() {
	if b.updates != nil {
		_ = b.updates.CloseLasting()
	}
	b.updates, b.protected = nil, nil
	b.closed = true
}

func (b *Block) replaceTables(r Redirect, members []driver.Member) error {
	chains := b.chains(r)
	err := b.createTables(chains, r, members)
	if errors.Is(err, unix.EOPNOTSUPP) { // Before Linux 5.11, a packet that hasn't been routed can only be dropped.
		answerRules := chains[0].rules // answerChain comes first
		for i := range answerRules {
			answerRules[i] = rule{}.drop()
		}
		err = b.createTables(chains, r, members)
	}
	if errors.Is(err, unix.EOPNOTSUPP) { // Before Linux 5.1, rules can't tell a bridge. There are no sandboxes either.
		i := slices.IndexFunc(chains, func(c chain) bool { return c.Name == bridgesChain })
		chains[i].rules = nil
		err = b.createTables(chains, r, members)
	}
	if err != nil {
		return fmt.Errorf("failed to create nftables table %s: %w", b.table().Name, err)
	}
	b.createdAt = time.Now()
	b.size = len(listRules(b.table().Name))
	return nil
}

// createTables leaves the old tables in place if it fails.
func (b *Block) createTables(chains []chain, r Redirect, members []driver.Member) (err error) {
	next := NewBlock(b.Prefix(), b.network)
	defer next.Close()
	next.updates, err = nftables.New(nftables.AsLasting(), nftables.WithSockOptions(func(c *netlink.Conn) error {
		if !b.closed {
			next.protected = protect(c, fmt.Sprintf("%s-%08x", b.table().Name, rand.Uint32()))
		}
		return errors.Join(c.SetReadBuffer(bufferSize), c.SetWriteBuffer(bufferSize))
	}))
	if err != nil {
		return err
	}
	conn := next.updates
	conn.DelTable(conn.AddTable(b.table())) // Deleting a missing table would fail the transaction.
	conn.AddTable(b.table())
	for _, table := range next.tables() {
		for _, s := range append(setsOf(nil), refusalSets()...) {
			if err := conn.AddSet(s.inTable(table), nil); err != nil {
				return err
			}
		}
		for _, c := range chains {
			c.Table = table
			conn.AddChain(c.Chain)
			for _, rule := range c.rules {
				conn.AddRule(&nftables.Rule{Table: table, Chain: c.Chain, Exprs: rule})
			}
		}
	}
	if err := next.commit(r, members); err != nil {
		return err
	}
	b.updates, next.updates = next.updates, b.updates
	b.protected = next.protected
	return nil
}

// protect creates a table that only its socket can change, and that a firewall's reload skips. It returns nil before
// Linux 5.12. The kernel deletes this table when the socket closes, so it is only a copy of the block's table. Since
// Linux 6.9, one table can be both protected and persistent, but most machines have an older kernel.
func protect(socket *netlink.Conn, name string) *nftables.Table {
	const owned = 2 // NFT_TABLE_F_OWNER; package nftables sends no flags
	batch := func(kind netlink.HeaderType) netlink.Message {
		return netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request},
			Data: []byte{unix.AF_UNSPEC, unix.NFNETLINK_V0, 0, unix.NFNL_SUBSYS_NFTABLES}}
	}
	newTable := netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_NEWTABLE,
			Flags: netlink.Request | netlink.Acknowledge | netlink.Create | netlink.Excl},
		Data: encode(nfgenmsg(unix.NFPROTO_INET), func(e *netlink.AttributeEncoder) {
			e.ByteOrder = binary.BigEndian
			e.String(unix.NFTA_TABLE_NAME, name)
			e.Uint32(unix.NFTA_TABLE_FLAGS, owned)
		}),
	}
	transaction := []netlink.Message{batch(unix.NFNL_MSG_BATCH_BEGIN), newTable, batch(unix.NFNL_MSG_BATCH_END)}
	_, err := socket.SendMessages(transaction)
	if err == nil {
		_, err = socket.Receive()
	}
	if err != nil {
		return nil
	}
	return &nftables.Table{Family: nftables.TableFamilyINet, Name: name}
}

// SetMembers atomically replaces the members of a table that was installed with r. After an error, the socket may have
// unread replies, so the caller must call Install.
func (b *Block) SetMembers(r Redirect, members []driver.Member) error {
	if b.updates == nil {
		return net.ErrClosed
	}
	before := b.members
	b.members = members
	if err := b.commit(r, members); err != nil || !leavesStaleFlows(before, members) {
		return err
	}
	return b.deleteStaleFlows(r)
}

// commit fills the sets, stamps the table and ends the transaction.
func (b *Block) commit(r Redirect, members []driver.Member) error {
	conn := b.updates
	for _, s := range setsOf(members) {
		for _, table := range b.tables() {
			conn.FlushSet(s.inTable(table))
			for elements := range slices.Chunk(s.elements, elementsPerMessage) {
				if err := conn.SetAddElements(s.inTable(table), elements); err != nil {
					return err
				}
			}
		}
	}
	c := conn.AddChain(&nftables.Chain{Table: b.table(), Name: stampChain})
	conn.FlushChain(c)
	conn.AddRule(&nftables.Rule{Table: c.Table, Chain: c, Exprs: rule{}.accept(), UserData: stamp(r, members)})
	return conn.Flush()
}

func stamp(r Redirect, members []driver.Member) []byte {
	sum := sha256.Sum256(fmt.Append(nil, r, members))
	return comment(fmt.Sprintf("%.8x", sum))
}

func comment(text string) []byte { return userdata.AppendString(nil, userdata.TypeComment, text) }

// Installed reports whether the table is still complete and up to date. Firewalls flush all tables when they reload,
// and some then restore a saved copy.
func (b *Block) Installed(r Redirect, members []driver.Member) bool {
	want, current := stamp(r, members), generation()
	state := string(current) + string(want)
	if current != nil && state == b.verified {
		return true
	}
	if rules := listRules(b.table().Name); len(rules) != b.size || !bytes.Contains(rules, want) {
		return false
	}
	b.verified = state
	return true
}

// generation returns a value that changes with each transaction on the machine's rules, or nil on failure.
func generation() []byte {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil
	}
	defer conn.Close()
	found, _ := conn.Execute(netlink.Message{Data: nfgenmsg(unix.AF_UNSPEC),
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN, Flags: netlink.Request}})
	if len(found) == 0 {
		return nil
	}
	return attribute(found[0].Data[len(nfgenmsg(0)):], unix.NFTA_GEN_ID)
}

// listRules returns a table's rules as the kernel encodes them, or nothing if it is missing.
func listRules(table string) (rules []byte) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil
	}
	defer conn.Close()
	// This may run every second. Package nftables would make a request for each chain, and decode every rule.
	found, _ := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETRULE,
			Flags: netlink.Request | netlink.Dump},
		Data: encode(nfgenmsg(unix.NFPROTO_INET), func(e *netlink.AttributeEncoder) {
			e.String(unix.NFTA_RULE_TABLE, table)
		})})
	for _, m := range found {
		rules = append(rules, attribute(m.Data[len(nfgenmsg(0)):], unix.NFTA_RULE_EXPRESSIONS)...)
		rules = append(rules, attribute(m.Data[len(nfgenmsg(0)):], unix.NFTA_RULE_USERDATA)...)
	}
	return rules
}

func (b *Block) tables() []*nftables.Table {
	if b.protected == nil {
		return []*nftables.Table{b.table()}
	}
	return []*nftables.Table{b.table(), b.protected}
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
