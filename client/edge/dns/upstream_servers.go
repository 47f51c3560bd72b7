package dns

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	resolvConf = "/etc/resolv.conf"
	// reloadInterval is how often to reload the list of name servers, which DHCP or a VPN can change at any time.
	reloadInterval = time.Second
)

// upstreams tracks the name servers in the node's resolv.conf.
type upstreams struct {
	path string
	ours func(netip.Addr) bool

	mu        sync.Mutex // guards the fields below
	readAt    time.Time
	forwarder *forwarder
}

// current returns the forwarder for the current name servers. The cache is discarded whenever the name servers change.
func (u *upstreams) current() *forwarder {
	u.mu.Lock()
	defer u.mu.Unlock()
	if time.Since(u.readAt) < reloadInterval {
		return u.forwarder
	}
	u.readAt = time.Now()
	switch servers := u.read(); {
	case len(servers) == 0 && u.forwarder == nil:
		u.forwarder = newForwarder([]string{"127.0.0.1:53"}) // the default in resolv.conf(5)
	case len(servers) == 0: // The file is probably being rewritten.
	case u.forwarder == nil || !slices.Equal(servers, u.forwarder.servers):
		u.forwarder = newForwarder(servers)
	}
	return u.forwarder
}

func (u *upstreams) read() (servers []string) {
	config, err := dns.ClientConfigFromFile(u.path)
	if err != nil {
		return nil
	}
	for _, server := range config.Servers {
		// The node's resolv.conf may also list this DNS server, so that programs on the host can resolve service names.
		if addr, err := netip.ParseAddr(server); err == nil && !u.ours(addr) {
			servers = append(servers, netip.AddrPortFrom(addr, 53).String())
		}
	}
	return servers
}
