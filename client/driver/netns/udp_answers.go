package netns

import (
	"errors"
	"net"
	"net/netip"
	"os"

	"github.com/vishvananda/netlink"
)

// tunnelMTU is the most that the tunnel between the nodes carries.
const tunnelMTU = 1280

// FitAnswers gives a task's route to the other nodes the MTU of the tunnel, so that its kernel fragments a larger
// datagram. Otherwise, it only learns that MTU by losing one. It does nothing if callers is the zero value.
func FitAnswers(namespace *os.File, callers netip.Prefix) error {
	if !callers.IsValid() {
		return nil
	}
	return Do(namespace, func() error {
		found, err := netlink.RouteGet(callers.Addr().AsSlice())
		if err != nil || len(found) == 0 {
			return errors.Join(errors.New("the task has no route to the other nodes"), err)
		}
		to := &net.IPNet{IP: callers.Addr().AsSlice(), Mask: net.CIDRMask(callers.Bits(), callers.Addr().BitLen())}
		return netlink.RouteReplace(&netlink.Route{Dst: to, Gw: found[0].Gw,
			LinkIndex: found[0].LinkIndex, MTU: tunnelMTU})
	})
}
