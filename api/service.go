package api

import (
	"net/netip"
	"strings"
)

// Zone is the DNS zone that contains the names of all services.
const Zone = "cube.internal"

// ServiceName returns the name of a task's service, relative to Zone: "db.web" for task db of job web, or
// "db.web.shop.ns" if the job is in namespace shop.
func ServiceName(job, task string) string { return task + "." + JobDomain(job) }

// JobDomain returns the domain that contains a job's services, relative to Zone.
func JobDomain(job string) string {
	namespace, name := SplitName(job)
	if namespace == DefaultNamespace {
		return name
	}
	return name + "." + namespace + ".ns"
}

// ServiceNamespace returns the RootNamespace of a name that ServiceName has returned.
func ServiceNamespace(name string) Root {
	if rest, ok := strings.CutSuffix(name, ".ns"); ok {
		return RootNamespace(rest[strings.LastIndexByte(rest, '.')+1:])
	}
	return DefaultNamespace
}

// SplitServiceName takes apart a name that a caller in the namespace own uses, relative to Zone. A name without a
// namespace is in the caller's own.
func SplitServiceName(own, name string) (namespace, short string) {
	rest, ok := strings.CutSuffix(name, ".ns")
	if service, namespace, found := strings.CutLast(rest, "."); ok && found {
		return namespace, service
	}
	return own, name
}

// ResolveServiceName turns a name that a caller in the namespace own uses into the form of ServiceName.
func ResolveServiceName(own, name string) string {
	if own == DefaultNamespace || strings.HasSuffix(name, ".ns") {
		return name
	}
	return name + "." + own + ".ns"
}

// ServiceHost returns the host name under which a caller in the namespace own reaches a result of ServiceName. The
// name leaves out the caller's own namespace, so that a task file with this name also works in staging and previews.
func ServiceHost(own, name string) string {
	namespace, short := SplitServiceName(DefaultNamespace, name)
	if namespace == own {
		return short + "." + Zone
	}
	return short + "." + namespace + ".ns." + Zone
}

// ServicePort is a port on which other tasks reach a service.
type ServicePort struct {
	Label          string
	At             uint16 // 0 if the port has no fixed number and is only reachable through routes
	UDP            bool   `json:",omitempty"`
	CloseUnhealthy bool   `json:",omitempty"` // close the connections to an instance when it becomes unhealthy

	Allow AllowList `json:",omitzero"`
}

// Containers can't reach a node at a loopback address, because inside a container that address refers to the container
// itself. Such nodes get a second address for containers to use, called the loopback alias. Aliases come from the
// reserved range 244.0.0.0/6 (RFC 1112) to avoid colliding with a LAN or VPN. Each loopback address maps to its own
// subnet so that multiple nodes on one machine can use the same port.
const (
	firstAliasByte = 244
	// LoopbackAliasBits is the prefix length of each loopback alias subnet.
	LoopbackAliasBits = 30
)

// LoopbackAlias returns the address that containers use to reach the node, or "" if its regular address works. The
// alias for 127.0.x.y is 244.x.y.1.
func (n *Node) LoopbackAlias() string {
	address, err := netip.ParseAddr(n.Address)
	if err != nil || !address.IsLoopback() {
		return ""
	}
	var b [4]byte // treat ::1 as 127.0.0.0, which no node uses
	if address.Unmap().Is4() {
		b = address.As4()
	}
	// The second byte is usually 0. Its high two bits go into the alias's first byte, and its low six bits select the
	// /30 subnet in the last byte.
	return netip.AddrFrom4([4]byte{firstAliasByte + b[1]>>6, b[2], b[3], b[1]<<2 + 1}).String()
}

// IsLoopbackAlias reports whether ip is in the loopback alias range.
func IsLoopbackAlias(ip string) bool {
	address, err := netip.ParseAddr(ip)
	const lowBits = 0b11 // the bits of the first byte that lie outside a /6 prefix
	return err == nil && address.Is4() && address.As4()[0]&^lowBits == firstAliasByte
}
