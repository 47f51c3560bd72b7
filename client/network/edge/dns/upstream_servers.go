package dns

import (
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"cube/internal/lib/background"
)

const (
	// reloadInterval is how often to reload the list of name servers, which DHCP or a VPN can change at any time.
	reloadInterval = time.Second
)

// upstreams tracks the node's name servers.
type upstreams struct {
	files resolverFiles
	ours  func(netip.Addr) bool

	reloader  *background.Task
	readAt    atomic.Pointer[time.Time]
	forwarder atomic.Pointer[forwarder]
}

func newUpstreams(files resolverFiles, ours func(netip.Addr) bool) *upstreams {
	u := &upstreams{files: files, ours: ours}
	u.reloader = background.NewTask(u.reload)
	u.reload()
	u.readAt.Store(&time.Time{})
	return u
}

// current returns the forwarder for the current name servers, or for the last known ones if the disk is stalled.
func (u *upstreams) current() *forwarder {
	if time.Since(*u.readAt.Load()) >= reloadInterval {
		u.reloader.Run()
		// Set the time after the reload, so that concurrent queries wait for it too. Resolvers send two at once.
		u.readAt.Store(new(time.Now()))
	}
	return u.forwarder.Load()
}

// reload replaces the forwarder, and with it the cache, if the name servers have changed.
func (u *upstreams) reload() {
	settings := u.files.read()
	servers, lan := u.usable(settings.Servers), u.usable(settings.lanServers)
	old := u.forwarder.Load()
	if len(servers) == 0 {
		// Keep the old servers, if there are any. The file is probably being rewritten.
		if old == nil {
			u.forwarder.Store(newForwarder([]string{"127.0.0.1:53"})) // the default in resolv.conf(5)
		}
		return
	}
	unchanged := old != nil && slices.Equal(servers, old.servers) && slices.Equal(lan, old.lanServers)
	if unchanged {
		return
	}
	f := newForwarder(servers)
	f.lanServers = lan
	u.forwarder.Store(f)
}

func (u *upstreams) usable(listed []string) (servers []string) {
	for _, server := range listed {
		// The node's resolv.conf may also list this DNS server, so that programs on the host can resolve service names.
		if addr, err := netip.ParseAddr(server); err == nil && !u.ours(addr) {
			servers = append(servers, netip.AddrPortFrom(addr, 53).String())
		}
	}
	return servers
}
