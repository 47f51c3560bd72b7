package vip

import (
	"fmt"
	"net/netip"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// maxRefusals bounds the kernel's memory during a port scan. Further attempts are refused without a record.
const maxRefusals = 1024

// Refusal counts the attempts of a container to reach a destination that the rules forbid.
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

// TakeRefusals returns and forgets the refusals of the last minute. It may miss those that happen during the call.
func (b *Block) TakeRefusals() (list []Refusal, err error) {
	var conn nftables.Conn
	for _, v := range []ipVersion{ip4, ip6} {
		refused := v.refusals().in(b.table())
		elements, err := conn.GetSetElements(refused)
		if err != nil {
			return nil, fmt.Errorf("failed to read nftables set %s: %w", refused.Name, err)
		}
		size := int(v.source().kind.Bytes)
		for _, e := range elements {
			if len(e.Key) != int(refused.KeyType.Bytes) || e.Counter == nil {
				continue
			}
			from, _ := netip.AddrFromSlice(e.Key[:size])
			list = append(list, Refusal{From: from, To: addrPort(e.Key[size:2*size], e.Key[2*size+4:]),
				UDP: e.Key[2*size] == unix.IPPROTO_UDP, Count: e.Counter.Packets})
		}
		if len(elements) > 0 {
			conn.FlushSet(refused)
		}
	}
	return list, conn.Flush()
}
