package api

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// MaxPortCount limits a range of ports. Docker adds rules, and usually processes, for each port.
const MaxPortCount = 10240

// PublishedPort is a port of an instance that can be reached from outside the cluster's private network.
type PublishedPort struct {
	PortBinding
	Address string // an IP address of the node
	UDP     bool   `json:",omitempty"`
	Public  bool   `json:",omitempty"` // other machines can reach it, and not only the node's own programs
}

// Published reports whether the port is open outside the cluster's private network, even if only on loopback.
func (p Port) Published() bool { return p.IsPublic() || p.Address != "" }

// OpenToOthers reports whether machines outside the cluster can reach the port. A private address counts, because
// clouds translate a machine's public address to its private one.
func (p Port) OpenToOthers() bool { return p.Published() && !isLoopback(p.Address) }

// IsLocalOnly reports whether only programs on the port's own node can reach it, and the rest of the cluster can't.
// That is what a loopback address means in a Compose project. j may be nil.
func (j *Job) IsLocalOnly(p Port) bool { return j != nil && j.IsCompose() && isLoopback(p.Address) }

func (j *Job) validateLocalPorts(t *Task) error {
	for _, r := range t.Routes {
		if p, _ := t.Port(r.Port); j.IsLocalOnly(p) {
			return errorAt("", "with auto_volumes, only the node reaches port %q: give the route a port without an address", p.Label)
		}
	}
	return nil
}

func isLoopback(ip string) bool {
	address, _ := netip.ParseAddr(ip)
	return address.IsLoopback()
}

// PublishedPorts returns the published ones among the ports of an instance on the given node.
func (t *Task) PublishedPorts(bindings []PortBinding, n *Node) (ports []PublishedPort) {
	for _, b := range bindings {
		if p, _ := t.Port(b.Label); p.Published() {
			ports = append(ports, PublishedPort{PortBinding: b, UDP: p.UDP(), Public: p.OpenToOthers(),
				Address: cmp.Or(p.Address, n.ExternalAddress(), n.Address)})
		}
	}
	return ports
}

// AttributeEdgeYielded lists the ports that a node's edge has left to tasks, separated by spaces.
const AttributeEdgeYielded = "edge.yielded"

// WebPorts returns which of the ports 80 and 443 p would take from an edge that listens on the given address. An empty
// address means all.
func (p Port) WebPorts(bind string) (ports []int) {
	if !p.Published() || p.UDP() {
		return nil
	}
	address, _ := netip.ParseAddr(bind)
	onAllAddresses := bind == "" || address.IsUnspecified() || p.Address == ""
	bothLoopback := bind == "127.0.0.1" && p.Address == "::1"
	sameAddress := p.Address == bind || bothLoopback
	if !onAllAddresses && !sameAddress {
		return nil
	}
	for _, number := range []int{80, 443} {
		if p.Holds(number) {
			ports = append(ports, number)
		}
	}
	return ports
}

// EdgePortIn returns the port that p would take, or has taken, from the node's edge. It returns 0 if there is none.
func (n *Node) EdgePortIn(p Port) int {
	if n.Edge == nil {
		return 0
	}
	yielded := strings.Fields(n.Attributes[AttributeEdgeYielded])
	for _, port := range p.WebPorts(n.Attributes["edge.bind"]) {
		edgeListens := port == n.Edge.HTTPPort || port == n.Edge.HTTPSPort
		if edgeListens || slices.Contains(yielded, strconv.Itoa(port)) {
			return port
		}
	}
	return 0
}

// HasRoutes reports whether one of the job's tasks has a route.
func (j *Job) HasRoutes() bool {
	return slices.ContainsFunc(j.Tasks, func(t *Task) bool { return len(t.Routes) > 0 })
}

// validateIn checks what depends on the kind of task.
func (p Port) validateIn(t *Task) error {
	mode := NetworkModeOf(t.Config)
	markedPrivate := p.Public != nil && !*p.Public
	switch {
	case mode == ModeNone:
		return errorAt("", `a task with network_mode = "none" cannot have ports`)
	case mode == ModeHost && (p.Address != "" || markedPrivate):
		return errorAt("", `with network_mode = "host", the program chooses where it listens: remove "address" and "public"`)
	case mode == ModeHost && p.To != 0 && p.To != p.Static:
		return errorAt("static", `with network_mode = "host", a port cannot have another number on the node: remove "static"`)
	case TraitsOf(t.Driver).Program && (p.Address != "" || p.Count != 0):
		return errorAt("", "address and count are not supported by the %s driver", t.Driver)
	}
	return nil
}

func (p Port) validateAddress() error {
	if p.Address == "" {
		return nil
	}
	address, err := netip.ParseAddr(p.Address)
	switch {
	case err != nil || address.Zone() != "" || address.IsMulticast():
		return errorAt("address", "address must be an IP address of the node, such as 127.0.0.1, got %.80q", p.Address)
	case address.IsUnspecified():
		return errorAt("address", "to open the port on all addresses, set public = true instead of an address")
	case p.Public != nil:
		return errorAt("address", `the address decides who can reach the port: remove "public" or "address"`)
	}
	return nil
}

func (p Port) validateCount() error {
	if p.Count == 0 {
		return nil
	}
	switch {
	case p.Count < 0 || p.Count > MaxPortCount:
		return outOfRange("count", 1, MaxPortCount, p.Count)
	case p.Static == 0 || !p.Published():
		return errorAt("count", `a range of ports needs "static", and either public = true or an address`)
	case max(p.Static, p.To)+p.Count-1 > 65535:
		return errorAt("count", "the range ends at port %d, but the last port is 65535", max(p.Static, p.To)+p.Count-1)
	}
	return nil
}

// validatePortsOnOneNode refuses tasks that could never run together. A node gives a number to only one instance,
// whatever the protocols and addresses.
func (j *Job) validatePortsOnOneNode() error {
	if !j.Together {
		return nil
	}
	type claim struct {
		Port
		task string
	}
	var claims []claim
	for _, t := range j.Tasks {
		for _, p := range t.Ports {
			if t.Count > 0 && p.Static != 0 {
				claims = append(claims, claim{p, t.Name})
			}
		}
	}
	slices.SortStableFunc(claims, func(a, b claim) int { return cmp.Compare(a.Static, b.Static) })
	var highest claim
	for _, c := range claims {
		if highest.Holds(c.Static) && highest.task != c.task {
			return c.Claim(j.Name, c.task).Errorf("task %q also has port %d, and tasks on one node can't share a number, even with another protocol or address", highest.task, c.Static).Field
		}
		if c.lastStatic() > highest.lastStatic() {
			highest = c
		}
	}
	return nil
}
