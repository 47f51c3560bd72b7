package gossip

import (
	"fmt"
	"log"
	"net"
	"strconv"
	"strings"
	"syscall"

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
	if cfg.AdvertisePort, err = strconv.Atoi(port); err != nil {
		return api.Errorf(api.CodeInvalid, "advertise address %q: %w", addr, err)
	}
	return nil
}

// listen opens the gossip port for TCP and UDP.
func listen(bind string, logger *log.Logger) (*memberlist.NetTransport, error) {
	host, port, err := net.SplitHostPort(bind)
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "gossip address %q: %w", bind, err)
	}
	if host == "" {
		host = "0.0.0.0"
	}
	n, err := strconv.Atoi(port)
	if err != nil || net.ParseIP(host) == nil {
		return nil, api.Errorf(api.CodeInvalid, "gossip address %q must be an IP address with a port", bind)
	}
	tries := 1
	if n == 0 {
		tries = 10 // The kernel picks a free TCP port, but that port may be in use for UDP. Allow several attempts.
	}
	var t *memberlist.NetTransport
	for range tries {
		t, err = memberlist.NewNetTransport(&memberlist.NetTransportConfig{BindAddrs: []string{host}, BindPort: n,
			Logger: logger})
		if err == nil {
			return t, nil
		}
	}
	if strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) {
		// Match on the message because memberlist doesn't wrap the underlying error.
		return nil, fmt.Errorf("failed to listen for gossip on %s: %w", bind, syscall.EADDRINUSE)
	}
	return nil, fmt.Errorf("failed to listen for gossip on %s: %w", bind, err)
}
