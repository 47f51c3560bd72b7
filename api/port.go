package api

import (
	"cmp"
	"slices"
)

// Port is a port that a task listens on.
type Port struct {
	Label  string
	To     int `json:",omitempty"` // port in the container; defaults to the host port
	Static int `json:",omitempty"` // host port; 0 requests a dynamic port
	At     int `json:",omitempty"` // port that other tasks connect to; defaults to To, then Static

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

// ServicePort returns the number that other tasks connect to, or 0 if the port has no fixed number.
func (p Port) ServicePort() int { return cmp.Or(p.At, p.To, p.Static) }

// PortBinding is a host port that is reserved for an allocation.
type PortBinding struct {
	Label string
	Host  int // port on the node
	To    int // port in the container
}

func (t *Task) canonicalizePorts() {
	slices.SortStableFunc(t.Ports, func(a, b Port) int { return cmp.Compare(a.Label, b.Label) })
	for i := range t.Ports {
		p := &t.Ports[i]
		p.Protocol = omitDefault(p.Protocol, portTCP)
		p.OnUnhealthy = omitDefault(p.OnUnhealthy, portKeep)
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
