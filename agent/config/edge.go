package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"

	"cube/api"
)

// edgeFile is the HCL form of edge.IngressSettings.
type edgeFile struct {
	Enabled        *bool    `hcl:"enabled"`
	Bind           *string  `hcl:"bind"`
	HTTPPort       *int     `hcl:"http_port"`
	HTTPSPort      *int     `hcl:"https_port"`
	TrustedProxies []string `hcl:"trusted_proxies,optional"`
	ProxyProtocol  *bool    `hcl:"proxy_protocol"`

	PublicAddresses []string `hcl:"public_addresses,optional"`
}

func (f *edgeFile) apply(agent *Config) error {
	if f == nil {
		return nil
	}
	c := &agent.Edge
	c.Enabled = f.Enabled == nil || *f.Enabled
	agent.NeverEdge = !c.Enabled
	set(&c.Bind, f.Bind)
	set(&c.HTTPPort, f.HTTPPort)
	set(&c.HTTPSPort, f.HTTPSPort)
	set(&c.ProxyProtocol, f.ProxyProtocol)
	if _, err := netip.ParseAddr(c.Bind); f.Bind != nil && err != nil {
		return fmt.Errorf("edge.bind must be an IP address, got %.80q", c.Bind)
	}
	for _, text := range f.TrustedProxies {
		network, err := netip.ParsePrefix(text)
		if address, addressErr := netip.ParseAddr(text); addressErr == nil {
			network, err = address.Prefix(address.BitLen())
		}
		if err != nil {
			return fmt.Errorf("edge.trusted_proxies must contain IP addresses or networks such as 10.0.0.0/8, got %.80q", text)
		}
		c.TrustedProxies = append(c.TrustedProxies, network.Masked())
	}
	for _, text := range f.PublicAddresses {
		address, _ := netip.ParseAddr(text)
		if !address.IsGlobalUnicast() || address.Zone() != "" {
			return fmt.Errorf("edge.public_addresses must contain IP addresses that other machines can reach, got %.80q", text)
		}
		c.PublicAddresses = append(c.PublicAddresses, address.String())
	}
	if len(c.PublicAddresses) > api.MaxPublicAddresses {
		return fmt.Errorf("edge.public_addresses must contain at most %d addresses", api.MaxPublicAddresses)
	}
	if err := checkPort("edge.http_port", f.HTTPPort); err != nil {
		return err
	}
	return checkPort("edge.https_port", f.HTTPSPort)
}

func checkPort(key string, port *int) error {
	if port == nil {
		return nil
	}
	if *port < 1 || *port > 65535 {
		return fmt.Errorf("%s must be between 1 and 65535, got %d", key, *port)
	}
	return nil
}

// completeEdge fills in the edge's defaults. It must be called before Bind is set to its default, which excludes the
// public addresses that an edge needs to listen on.
func (c *Config) completeEdge() error {
	e := &c.Edge
	if e.Enabled {
		switch {
		case !c.Client.Enabled && c.Dev:
			e.Enabled = false
		case !c.Client.Enabled:
			return errors.New("an edge must also be a client: set -client")
		case e.ProxyProtocol && len(e.TrustedProxies) == 0:
			return errors.New("edge.proxy_protocol requires edge.trusted_proxies with the addresses of your load balancers")
		case cmp.Or(e.HTTPPort, 80) == cmp.Or(e.HTTPSPort, 443):
			return errors.New("edge.http_port and edge.https_port must be different")
		}
	}
	// A node that is not an edge gets the default too, because it can become one later.
	e.Bind = cmp.Or(e.Bind, c.Bind)
	if address, _ := netip.ParseAddr(e.Bind); address.IsUnspecified() {
		e.Bind = ""
	}
	return nil
}
