package vip

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// maxRefusals bounds the kernel's memory during a port scan. Further attempts are refused without a record.
const maxRefusals = 1024

// Refusal counts the attempts of an instance to reach a destination that the rules forbid.
type Refusal struct {
	From  netip.Addr
	To    netip.AddrPort
	UDP   bool
	Count uint64
}

func (v ipVersion) refusals() *set {
	s := v.newSet("refused", v.source(), v.destination(), protocolField(), portField())
	s.limit = maxRefusals
	return s
}

func refusalSets() []*set { return []*set{ip4.refusals(), ip6.refusals()} }

// TakeRefusals returns and forgets the refusals of the last minute. It may miss those that happen during the call.
func (b *Block) TakeRefusals() (list []Refusal, err error) {
	for _, table := range b.tables() {
		more, failure := takeRefusals(cmp.Or(b.updates, &nftables.Conn{}), table)
		list = append(list, more...)
		err = cmp.Or(err, failure)
	}
	return list, err
}

func takeRefusals(conn *nftables.Conn, table *nftables.Table) (list []Refusal, err error) {
	for _, s := range refusalSets() {
		refused := s.inTable(table)
		elements, err := new(nftables.Conn).GetSetElements(refused)
		if err != nil {
			return nil, fmt.Errorf("failed to read nftables set %s: %w", refused.Name, err)
		}
		// These are the offsets of the fields that follow the source address in a key.
		toAt := s.key[0].kind.Bytes
		protocolAt := toAt + s.key[1].kind.Bytes
		portAt := protocolAt + 4 // The protocol is padded to four bytes.
		for _, e := range elements {
			if len(e.Key) != int(refused.KeyType.Bytes) || e.Counter == nil {
				continue
			}
			from, _ := netip.AddrFromSlice(e.Key[:toAt])
			list = append(list, Refusal{From: from, To: addrPort(e.Key[toAt:protocolAt], e.Key[portAt:]),
				UDP: e.Key[protocolAt] == unix.IPPROTO_UDP, Count: e.Counter.Packets})
		}
		if len(elements) > 0 {
			conn.FlushSet(refused)
			if err := conn.Flush(); err != nil {
				return nil, err
			}
		}
	}
	return list, nil
}
