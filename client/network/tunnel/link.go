package tunnel

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"cube/api"
)

const maxSlots = 64

// slot numbers the tunnels on a machine. An agent holds a slot by having created its interface.
type slot uint8

// String returns the name of the interface.
func (s slot) String() string { return "cube-wg" + strconv.Itoa(int(s)) }

func (s slot) port() uint16 { return api.DefaultTunnelPort + uint16(s) }

// link is a tunnel's network interface.
type link struct {
	slot   slot
	index  int    // 0 if the interface doesn't exist
	owner  string // the interface's alias; see ownerName
	kernel bool   // a WireGuard interface rather than a TUN interface
	ready  bool   // it was found up
	mtu    int
}

// ownerName returns the alias that marks the interface of the agent with the given directory.
func ownerName(dir string) string {
	const maxAlias = 250 // The kernel allows 255 bytes.
	if len(dir) > maxAlias {
		return fmt.Sprintf("%x", sha256.Sum256([]byte(dir)))
	}
	return dir
}

// mayChangeNetwork reports whether the process has CAP_NET_ADMIN over its network. It tries to delete the
// loopback interface. That always fails, but the error shows whether the process has the permission.
func mayChangeNetwork() bool {
	err := netlink.LinkDel(link{index: loopbackIndex}.device())
	return !errors.Is(err, os.ErrPermission)
}

// claimLink returns the interface that belongs to dir, after creating or repairing it if necessary.
func claimLink(dir string, last slot) (link, error) {
	l, err := last.link()
	found := l.owner == ownerName(dir)
	if err == nil && !found {
		l, found, err = findLink(dir)
	}
	if err == nil && !found {
		l, err = createLink(last)
	}
	if err != nil {
		return l, err
	}
	if found && l.ready {
		return l, nil
	}
	err = netlink.LinkSetAlias(l.device(), ownerName(dir))
	if err == nil {
		err = netlink.LinkSetUp(l.device())
	}
	if err != nil {
		return l, fmt.Errorf("failed to bring up %s: %w", l.slot, err)
	}
	return l, nil
}

func findLink(dir string) (_ link, found bool, err error) {
	for s := range slot(maxSlots) {
		if l, err := s.link(); err != nil || l.owner == ownerName(dir) {
			return l, err == nil, err
		}
	}
	return link{}, false, nil
}

// createLink takes the first free slot from the given one on, so that a node keeps its port after a reboot.
func createLink(first slot) (link, error) {
	for i := range slot(maxSlots) {
		s := (first + i) % maxSlots
		if l, _ := s.link(); l.abandoned() {
			_ = l.delete() // If this fails, the slot is skipped.
		} else if i > 0 && !s.hasFreePort() {
			continue
		}
		err := s.create()
		switch {
		case err == nil:
			return s.link()
		case !errors.Is(err, unix.EEXIST) && !errors.Is(err, unix.EBUSY):
			return link{}, err
		}
	}
	return link{}, fmt.Errorf("this machine already has %d tunnels", maxSlots)
}

func (s slot) hasFreePort() bool {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{Port: int(s.port())})
	if err == nil {
		conn.Close()
	}
	reservedForGossip := s.port()%10 == 7 // Further agents on this machine gossip on 5567, 5577 and so on.
	return err == nil && !reservedForGossip
}

func (s slot) create() error {
	attributes := netlink.NewLinkAttrs()
	attributes.Name = s.String()
	err := netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: attributes})
	if err == nil || errors.Is(err, unix.EEXIST) {
		return err
	}
	fd, err := openTUN(s, unix.IFF_TUN_EXCL)
	if err != nil {
		return fmt.Errorf("the kernel has no WireGuard, and %w", err)
	}
	defer unix.Close(fd)
	return unix.IoctlSetInt(fd, unix.TUNSETPERSIST, 1)
}

func openTUN(s slot, flags uint16) (fd int, err error) {
	fd, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("/dev/net/tun can't be opened: %w", err)
	}
	request, _ := unix.NewIfreq(s.String()) // only fails for long names
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR | flags)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd)
		return 0, fmt.Errorf("%s can't be opened: %w", s, err)
	}
	return fd, nil
}

func (s slot) link() (link, error) {
	l := link{slot: s}
	found, err := netlink.LinkByName(s.String())
	if _, missing := errors.AsType[netlink.LinkNotFoundError](err); missing {
		return l, nil
	}
	if err != nil {
		return l, fmt.Errorf("failed to look up %s: %w", s, err)
	}
	l.index = found.Attrs().Index
	l.owner = found.Attrs().Alias
	l.kernel = found.Type() == "wireguard"
	l.ready = found.Attrs().Flags&net.FlagUp != 0
	l.mtu = found.Attrs().MTU
	return l, nil
}

// abandoned reports whether the data directory of the interface's owner has been deleted.
func (l link) abandoned() bool {
	_, err := os.Stat(l.owner)
	return filepath.IsAbs(l.owner) && errors.Is(err, os.ErrNotExist)
}

// precedesOthers reports whether an agent with a later slot may have opened connections through this interface.
func (l link) precedesOthers() bool {
	for s := l.slot + 1; s < maxSlots; s++ {
		if other, _ := s.link(); other.index != 0 && !other.abandoned() {
			return true
		}
	}
	return false
}

func (l link) delete() error {
	err := netlink.LinkDel(l.device())
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("failed to delete %s: %w", l.slot, err)
	}
	return nil
}

func (l link) device() netlink.Link {
	return &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: l.index}}
}
