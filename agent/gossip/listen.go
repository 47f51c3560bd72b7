package gossip

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/hashicorp/memberlist"

	"cube/api"
)

func advertise(cfg *memberlist.Config, addr string) error {
	if addr == "" {
		return nil
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return api.Errorf(api.CodeInvalid, "advertise address %q: %w", addr, err)
	}
	if net.ParseIP(host) == nil {
		return api.Errorf(api.CodeInvalid, "advertise address %q must be an IP address with a port", addr)
	}
	cfg.AdvertiseAddr = host
	cfg.AdvertisePort, err = strconv.Atoi(port)
	if err != nil {
		return api.Errorf(api.CodeInvalid, "advertise address %q: %w", addr, err)
	}
	return nil
}

// listen opens the gossip port for TCP and UDP.
func listen(bind string) (*netTransport, error) {
	host, port, err := net.SplitHostPort(bind)
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "gossip address %q: %w", bind, err)
	}
	addr, err := netip.ParseAddrPort(net.JoinHostPort(cmp.Or(host, "0.0.0.0"), port))
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "gossip address %q must be an IP address with a port", bind)
	}
	tries := 1
	if addr.Port() == 0 {
		tries = 10 // The kernel picks a free TCP port, but that port may be in use for UDP. Allow several attempts.
	}
	var t *netTransport
	for range tries {
		t, err = newNetTransport(addr)
		if err == nil {
			return t, nil
		}
	}
	return nil, fmt.Errorf("failed to listen for gossip on %s: %w", bind, err)
}
