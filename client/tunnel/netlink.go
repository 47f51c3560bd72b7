package tunnel

import (
	"encoding/binary"
	"net/netip"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// rtnetlink sends one request to the kernel, and returns the response.
func rtnetlink(kind netlink.HeaderType, flags netlink.HeaderFlags, body []byte) ([]netlink.Message, error) {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	_ = conn.SetOption(netlink.GetStrictCheck, true) // makes Linux 4.20 and later filter what it lists
	return conn.Execute(netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request | flags}, Data: body})
}

// encode appends attributes to header.
func encode(header []byte, add func(*netlink.AttributeEncoder)) []byte {
	e := netlink.NewAttributeEncoder()
	add(e)
	encoded, _ := e.Encode() // This only fails for attributes over 64 KiB.
	return append(header, encoded...)
}

// attributes holds the attributes of a message by type. Missing ones read as zero.
type attributes map[uint16][]byte

func decode(encoded []byte) attributes {
	list, _ := netlink.UnmarshalAttributes(encoded)
	values := attributes{}
	for _, a := range list {
		values[a.Type&^unix.NLA_F_NESTED] = a.Data
	}
	return values
}

func (a attributes) number(kind uint16) uint32 {
	if len(a[kind]) != 4 {
		return 0
	}
	return binary.NativeEndian.Uint32(a[kind])
}

func (a attributes) address(kind uint16) netip.Addr {
	address, _ := netip.AddrFromSlice(a[kind])
	return address
}
