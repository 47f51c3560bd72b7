package api

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
)

// The default ports of an agent's HTTP API, RPC and gossip listeners, and the tunnels of up to eight agents.
const (
	firstAgentPort = 5555
	lastAgentPort  = DefaultTunnelPort + 7
)

// Expose opens a TCP or UDP port on every edge node and forwards it to a task.
type Expose struct {
	Listen        int      // required; port number on the edge nodes
	Port          string   // label of the task's port, which also determines the protocol
	ProxyProtocol bool     `json:",omitempty"` // send the client's address in a PROXY v2 header (TCP only)
	From          []string `json:",omitempty"` // networks that may connect, in CIDR notation; empty allows all
}

// Name returns the port number and protocol, such as "5432/tcp". t is the task that exposes the port.
func (e *Expose) Name(t *Task) string {
	p, _ := t.Port(e.Port)
	return fmt.Sprintf("%d/%s", e.Listen, cmp.Or(p.Protocol, portTCP))
}

// AdmitsAll reports whether any address may connect, at least of IPv4 or of IPv6.
func (e *Expose) AdmitsAll() bool {
	return len(e.From) == 0 || slices.Contains(e.From, "0.0.0.0/0") || slices.Contains(e.From, "::/0")
}

// Block returns the header of the expose block, for use in FieldError.Path.
func (e *Expose) Block() string { return fmt.Sprintf(`expose "%d"`, e.Listen) }

func (t *Task) canonicalizeExposes() {
	for i := range t.Exposes {
		e := &t.Exposes[i]
		e.Port = cmp.Or(e.Port, onlyLabel(t.Ports))
		e.From = canonicalNetworks(e.From)
	}
	slices.SortStableFunc(t.Exposes, func(a, b Expose) int {
		return cmp.Or(cmp.Compare(a.Listen, b.Listen), cmp.Compare(a.Port, b.Port))
	})
}

func canonicalNetworks(from []string) []string {
	var networks []string
	for _, text := range from {
		if a, err := netip.ParseAddr(text); err == nil {
			text = netip.PrefixFrom(a, a.BitLen()).String()
		} else if p, err := netip.ParsePrefix(text); err == nil {
			text = p.Masked().String()
		}
		networks = append(networks, text)
	}
	slices.Sort(networks)
	return slices.Compact(networks)
}

func (t *Task) validateExposes() error {
	for _, e := range t.Exposes {
		if err := e.validate(t); err != nil {
			return inBlock(e.Block(), err)
		}
	}
	return nil
}

func (e *Expose) validate(t *Task) error {
	if err := checkPortLabel("expose", e.Port, t.Ports); err != nil {
		return err
	}
	if err := e.validateNumber(t); err != nil {
		return err
	}
	return e.validateOptions(t)
}

func (e *Expose) validateNumber(t *Task) error {
	port, _ := t.Port(e.Port)
	n := e.Listen
	webPort := n == 80 || n == 443
	switch {
	case n < 1 || n > 65535:
		return errorAt("", "port must be between 1 and 65535, got %d", n)
	case webPort && !port.UDP():
		return errorAt("", "edge nodes use port %d for routes: use a route block, or choose another port", n)
	case n >= firstAgentPort && n <= lastAgentPort:
		return errorAt("", "ports %d to %d are reserved for Cube: choose another port", firstAgentPort, lastAgentPort)
	case slices.ContainsFunc(t.Ports, func(p Port) bool { return p.Holds(n) && p.Protocol == port.Protocol }):
		return errorAt("", "port %d is also a static port, and an edge node cannot open both: remove the \"static\" attribute", n)
	}
	return nil
}

func (e *Expose) validateOptions(t *Task) error {
	if t.IsUDP(e.Port) && e.ProxyProtocol {
		return errorAt("proxy_protocol", "proxy_protocol is only supported for TCP ports")
	}
	return checkNetworks(e.From)
}

func checkNetworks(from []string) error {
	if len(from) > maxEntries {
		return tooMany("from", "networks", maxEntries, len(from))
	}
	for _, text := range from {
		if p, err := netip.ParsePrefix(text); err != nil || p.Addr().Is4In6() {
			return errorAt("from", "invalid network %.80q: use an address or a range such as 10.0.0.0/8", text)
		}
	}
	return nil
}
