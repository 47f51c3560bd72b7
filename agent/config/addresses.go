package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"strconv"

	"cube/api"
	"cube/internal/protocol/address"
)

// Default ports.
const (
	DefaultHTTPPort   = 5555 // The HTTP API listens on loopback by default.
	DefaultRPCPort    = 5556 // sessions and Raft
	DefaultGossipPort = 5557 // TCP and UDP
)

// reservedPrefixes returns the ranges that net.IP considers global unicast even though they aren't routed on the
// internet: carrier-grade NAT, benchmarking and documentation addresses.
func reservedPrefixes() []netip.Prefix {
	return []netip.Prefix{
		netip.MustParsePrefix("100.64.0.0/10"),   // RFC 6598
		netip.MustParsePrefix("192.0.2.0/24"),    // RFC 5737
		netip.MustParsePrefix("198.51.100.0/24"), // RFC 5737
		netip.MustParsePrefix("203.0.113.0/24"),  // RFC 5737
		netip.MustParsePrefix("198.18.0.0/15"),   // RFC 2544
		netip.MustParsePrefix("2001:db8::/32"),   // RFC 3849
	}
}

func isPublic(ip net.IP) bool {
	if !ip.IsGlobalUnicast() || ip.IsPrivate() {
		return false
	}
	a, ok := netip.AddrFromSlice(ip)
	if !ok {
		return false
	}
	for _, p := range reservedPrefixes() {
		if p.Contains(a.Unmap()) {
			return false
		}
	}
	return true
}

// completeAddresses fills in the bind and advertise addresses. If Bind is a loopback address, all listeners use it.
// Otherwise, the HTTP API listens on 127.0.0.1 unless c.HTTP is set.
func (c *Config) completeAddresses() error {
	if c.Bind != "" && net.ParseIP(c.Bind) == nil {
		return fmt.Errorf("invalid bind address %q: must be an IP address", c.Bind)
	}
	if c.Advertise != "" && net.ParseIP(c.Advertise) == nil {
		return fmt.Errorf("invalid advertise address %q: must be an IP address", c.Advertise)
	}
	if c.Network == nil {
		network := hostNetwork{join: c.Join}
		// If Advertise is set, the earlier address is that setting. It must not become the default address, or the
		// second start could choose another Bind than the first.
		if c.Advertise == "" {
			network.earlier = c.EarlierAddresses().Own
		}
		c.Network = network
	}
	own, public := c.Network.DefaultAddress()
	if c.Bind == "" {
		c.Bind = "0.0.0.0"
		ip := net.ParseIP(own)
		plainClient := c.Advertise == "" && !c.Server.Enabled
		onlyOwn := c.Advertise == own || plainClient
		privateBesidePublic := public != "" && !isPublic(ip)
		privateOrIPv6 := privateBesidePublic || ip.To4() == nil
		if onlyOwn && privateOrIPv6 {
			// A client on a private network has no reason to listen on a public address. A server does: it can't know
			// by which address people will join it or log in.
			c.Bind = own
		}
	}
	bind := net.ParseIP(c.Bind)
	if c.Advertise == "" {
		c.Advertise = c.Bind
		if bind.IsUnspecified() {
			c.Advertise = own
		}
	}
	if c.HTTP == "" {
		host := "127.0.0.1"
		if bind.IsLoopback() {
			host = c.Bind
		}
		c.HTTP = net.JoinHostPort(host, strconv.Itoa(DefaultHTTPPort))
	}
	_, _, err := c.HTTPAddress()
	return err
}

// EarlierAddresses returns what the agent knew about its addresses when it last ran, in either role.
func (c *Config) EarlierAddresses() address.Record {
	dir := c.DataDir
	if dir == "" {
		dir, _ = DefaultDataDir() // CompleteDataDir reports the error.
	}
	var server, client address.Record
	if c.Server.Enabled {
		server = address.Load(filepath.Join(dir, string(api.RoleServer)))
	}
	if c.Client.Enabled && !c.Client.NewIdentity {
		client = address.Load(filepath.Join(dir, string(api.RoleClient)))
	}
	return cmp.Or(server, client)
}

// MachineAddress returns an address that differs between this machine and a copy of it. It returns Advertise if one of
// the machine's interfaces has that address. Otherwise, it returns the default address, because a copy has the same
// Advertise setting. The configuration must be complete.
func (c *Config) MachineAddress() netip.Addr {
	advertise := address.Of(c.Advertise)
	if _, isHost := c.Network.(hostNetwork); !isHost {
		return advertise
	}
	if advertise.IsLoopback() || interfaceOf(advertise.String()) != "" {
		return advertise
	}
	own, _ := c.Network.DefaultAddress()
	return address.Of(own)
}

// HTTPAddress splits Config.HTTP into its host and port.
func (c *Config) HTTPAddress() (host string, port int, err error) {
	host, portText, err := net.SplitHostPort(c.HTTP)
	if err != nil {
		return "", 0, fmt.Errorf("invalid HTTP address %q (must be host:port): %w", c.HTTP, err)
	}
	port, err = strconv.Atoi(portText)
	if err != nil || port < 0 || port > 65535 {
		return "", 0, fmt.Errorf("invalid HTTP address %q: the port must be between 0 and 65535", c.HTTP)
	}
	return host, port, nil
}
