package netns

import (
	"context"
	"encoding/binary"
	"net/netip"
	"os"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"cube/client/driver"
)

// Listeners is like driver.ListeningAddresses, but cheap enough for health checks. To show even an empty table in
// /proc, the kernel walks the whole machine's hash table of connections, which takes milliseconds. Listeners only falls
// back to that if it can't enter the namespace, or the kernel lacks the module tcp_diag.
func Listeners(ctx context.Context, proc string) ([]netip.AddrPort, error) {
	if found, err := queryListeners(proc); err == nil {
		return found, nil
	}
	return driver.ListeningAddresses(ctx, proc)
}

// diagRequest is the kernel's inet_diag_req_v2; see sock_diag(7). The netlink libraries can't ask for a single state.
type diagRequest struct {
	Family, Protocol uint8
	_                uint16
	States           uint32
	_                [48]byte
}

// diagReply is the beginning of inet_diag_msg.
type diagReply struct {
	_       uint32
	Port, _ uint16
	Address [16]byte
}

func queryListeners(proc string) (found []netip.AddrPort, err error) {
	conn, err := dialDiag(proc)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		request, _ := binary.Append(nil, binary.NativeEndian, // The type has a fixed size.
			diagRequest{Family: family, Protocol: unix.IPPROTO_TCP, States: 1 << unix.BPF_TCP_LISTEN})
		replies, err := conn.Execute(netlink.Message{Data: request,
			Header: netlink.Header{Type: unix.SOCK_DIAG_BY_FAMILY, Flags: netlink.Request | netlink.Dump}})
		if err != nil {
			return nil, err
		}
		for _, m := range replies {
			var r diagReply
			if _, err := binary.Decode(m.Data, binary.BigEndian, &r); err != nil {
				return nil, err
			}
			address := netip.AddrFrom16(r.Address).Unmap()
			if family == unix.AF_INET {
				address = netip.AddrFrom4([4]byte(r.Address[:]))
			}
			found = append(found, netip.AddrPortFrom(address, r.Port))
		}
	}
	return found, nil
}

func dialDiag(proc string) (conn *netlink.Conn, err error) {
	if proc == "/proc/self" { // This needs no privileges.
		return netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	}
	namespace, err := os.Open(proc + "/ns/net")
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	err = Do(namespace, func() (err error) {
		conn, err = netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
		return err
	})
	return conn, err
}
