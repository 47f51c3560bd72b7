package api

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"
)

// Port is a port that a task listens on.
type Port struct {
	Label  string // required
	To     int    `json:",omitempty"` // port in the container; defaults to the host port
	Static int    `json:",omitempty"` // host port; 0 requests a dynamic port
	At     int    `json:",omitempty"` // port that other tasks connect to; defaults to To, then Static

	// Public opens the host port to everyone. It is nil if the task file doesn't say; read it with IsPublic.
	Public *bool `json:",omitempty"`
	// Address opens the host port on this IP address of the node, such as 127.0.0.1. The cluster still reaches it.
	Address string `json:",omitempty"`
	// Count makes this a range of that many ports, starting at To and Static. Routes, checks and service names only
	// use the first.
	Count int `json:",omitempty"`

	Allow AllowList `json:",omitzero"` // who may connect; routes and exposed ports ignore it

	Protocol    string `json:",omitempty"` // PortUDP, or "" for TCP
	OnUnhealthy string `json:",omitempty"` // PortClose, or "" to keep connections open
	NoCheck     bool   `json:",omitempty"` // the port gets no default check; see Task.DefaultChecks
}

// Values for the fields of Port.
const (
	PortUDP   = "udp"
	PortClose = "close"

	// The defaults are stored as empty strings.
	portTCP  = "tcp"
	portKeep = "keep"
)

// UDP reports whether the port uses UDP instead of TCP.
func (p Port) UDP() bool { return p.Protocol == PortUDP }

// IsPublic reports whether the port is published on all addresses of its node.
func (p Port) IsPublic() bool { return p.Public != nil && *p.Public }

// PublicPorts returns the labels of the task's public ports.
func (t *Task) PublicPorts() (labels []string) {
	for _, p := range t.Ports {
		if p.IsPublic() {
			labels = append(labels, p.Label)
		}
	}
	return labels
}

// Privileged reports whether the port is static, and one on which clients expect the machine's own services or Cube.
func (p Port) Privileged() bool {
	wellKnown := p.Static > 0 && p.Static < 1024
	overlapsAgent := p.lastStatic() >= firstAgentPort && p.Static <= lastAgentPort
	return wellKnown || overlapsAgent
}

// ServicePort returns the number that other tasks connect to, or 0 if the port has no fixed number.
func (p Port) ServicePort() int { return cmp.Or(p.At, p.To, p.Static) }

// PortBinding is a host port that is reserved for an allocation.
type PortBinding struct {
	Label string
	Host  int // port on the node
	To    int // port in the container
	Count int `json:",omitempty"` // as in Port
}

// HostPorts yields the ports on the node: one, unless this is a range.
func (b PortBinding) HostPorts() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range max(b.Count, 1) {
			if !yield(b.Host + i) {
				return
			}
		}
	}
}

// Overlaps reports whether two bindings have a port on the node in common.
func (b PortBinding) Overlaps(o PortBinding) bool {
	return b.Host < o.Host+max(o.Count, 1) && o.Host < b.Host+max(b.Count, 1)
}

// StaticPorts yields the static ports on the node, if there are any.
func (p Port) StaticPorts() iter.Seq[int] {
	return func(yield func(int) bool) {
		for port := p.Static; p.Holds(port); port++ {
			if !yield(port) {
				return
			}
		}
	}
}

// Holds reports whether the number is the static port, or is in its range.
func (p Port) Holds(number int) bool {
	return p.Static != 0 && number >= p.Static && number <= p.lastStatic()
}

func (p Port) lastStatic() int { return p.Static + max(p.Count, 1) - 1 }

// Collides reports whether two ports of one task need the same static port. Ports on different addresses may share a
// number, but only if it leads to the same port in the container. That is because both ports also listen on the node's
// private address.
func (p Port) Collides(o Port) bool {
	numbersOverlap := p.Holds(o.Static) || o.Holds(p.Static)
	if p.UDP() != o.UDP() || !numbersOverlap {
		return false
	}
	addressesOverlap := p.Address == "" || o.Address == "" || p.Address == o.Address
	sameTarget := cmp.Or(p.To, p.Static)-p.Static == cmp.Or(o.To, o.Static)-o.Static
	return addressesOverlap || !sameTarget
}

func (t *Task) canonicalizePorts() {
	slices.SortStableFunc(t.Ports, func(a, b Port) int { return cmp.Compare(a.Label, b.Label) })
	for i := range t.Ports {
		p := &t.Ports[i]
		p.Protocol = omitDefault(p.Protocol, portTCP)
		p.OnUnhealthy = omitDefault(p.OnUnhealthy, portKeep)
		p.Allow = p.Allow.canonical()
		if p.Count == 1 {
			p.Count = 0
		}
		if address, err := netip.ParseAddr(p.Address); err == nil {
			p.Address = address.Unmap().String()
		}
		if NetworkModeOf(t.Config) == ModeHost { // Nothing translates or hides the program's own ports.
			p.Static = cmp.Or(p.Static, p.To)
			p.Public = cmp.Or(p.Public, new(true))
		}
	}
}

// IsUDP reports whether the task has a UDP port with the given label.
func (t *Task) IsUDP(label string) bool {
	p, _ := t.Port(label)
	return p.UDP()
}

func (t *Task) tcpPorts() []Port { return slices.DeleteFunc(slices.Clone(t.Ports), Port.UDP) }

// onlyLabel returns the label of the only port, or "" if there is not exactly one.
func onlyLabel(ports []Port) string {
	if len(ports) != 1 {
		return ""
	}
	return ports[0].Label
}

// The range of host ports that the scheduler assigns, inclusive. It ends below Linux's ephemeral ports.
const (
	MinDynamicPort = 20000
	MaxDynamicPort = 32000
)

func (t *Task) validatePorts() error {
	if len(t.Ports) > MaxNameLength {
		return tooMany("", "ports", MaxNameLength, len(t.Ports))
	}
	for i, p := range t.Ports {
		// Unlike other names, a label may contain capital letters and underscores.
		asName := strings.ReplaceAll(strings.ToLower(p.Label), "_", "-")
		if err := CheckName(asName); err != nil {
			return errorAt(fmt.Sprintf("port %q", p.Label), "port label %.80q %w", p.Label, err)
		}
		if i > 0 && t.Ports[i-1].Label == p.Label {
			return errorAt(fmt.Sprintf("port %q", p.Label), "port %q is defined twice", p.Label)
		}
		if err := t.validatePort(p); err != nil {
			return inBlock(fmt.Sprintf("port %q", p.Label), err)
		}
		if k := slices.IndexFunc(t.Ports[:i], p.Collides); k >= 0 {
			return inBlock(fmt.Sprintf("port %q", p.Label), errorAt("static", "static port %d is already used by port %q",
				max(p.Static, t.Ports[k].Static), t.Ports[k].Label))
		}
	}
	return nil
}

func (t *Task) validatePort(p Port) error {
	if err := p.validate(); err != nil {
		return err
	}
	if err := p.validateAt(t.Ports); err != nil {
		return err
	}
	if err := p.Allow.validate(); err != nil {
		return err
	}
	if err := p.validateIn(t); err != nil {
		return err
	}
	if err := p.validateAddress(); err != nil {
		return err
	}
	return p.validateCount()
}

func (p Port) validate() error {
	switch {
	case p.Static < 0 || p.Static > 65535:
		return outOfRange("static", 1, 65535, p.Static)
	case p.To < 0 || p.To > 65535:
		return outOfRange("to", 1, 65535, p.To)
	case p.At < 0 || p.At > 65535:
		return outOfRange("at", 1, 65535, p.At)
	case p.Protocol != "" && p.Protocol != PortUDP:
		return notOneOf("protocol", p.Protocol, portTCP, PortUDP)
	case p.OpenToOthers() && p.Allow != nil && !slices.Contains(p.Allow, "*"):
		return errorAt("allow", `a public port is open to everyone: remove "allow" or "public"`)
	case p.OnUnhealthy != "" && p.OnUnhealthy != PortClose:
		return notOneOf("on_unhealthy", p.OnUnhealthy, portKeep, PortClose)
	}
	return nil
}

func (p Port) validateAt(all []Port) error {
	if p.At == 0 {
		return nil
	}
	for _, other := range all {
		if other.Label == p.Label {
			continue
		}
		if other.Protocol == p.Protocol && other.ServicePort() == p.At {
			return errorAt("at", "port %q already uses service port %d: choose another port number",
				other.Label, p.At)
		}
	}
	return nil
}

// checkPortLabel checks that label refers to one of the ports. The user argument is the name of the block that
// references the port.
func checkPortLabel(user, label string, ports []Port) error {
	var labels []string
	for _, p := range ports {
		if p.Label == label {
			return nil
		}
		labels = append(labels, p.Label)
	}
	switch {
	case len(ports) == 0:
		return errorAt("port", `%s requires a port, but the task defines none: add port "name" { to = 8080 }`, user)
	case label == "":
		return errorAt("port", "port is required: must be one of %s", strings.Join(labels, ", "))
	}
	return errorAt("port", "port %.80q is not defined: must be one of %s", label, strings.Join(labels, ", "))
}
