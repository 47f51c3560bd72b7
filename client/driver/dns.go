package driver

import (
	"context"
	"net/netip"
)

// DNS holds the resolver settings that let a container reach services by name.
type DNS struct {
	Server  netip.Addr
	Range   netip.Prefix // contains Server and the addresses of all services
	Search  []string
	Options []string
}

// ServiceNames is the node's DNS server, as seen by a driver. Its methods must be safe for concurrent use.
type ServiceNames interface {
	// ContainerDNS returns the settings for a container of the job on the given bridge interface. It returns nil if the
	// server is not available or ctx is done.
	ContainerDNS(ctx context.Context, job, bridge string) *DNS
	// SetNamesProblem reports why containers can't reach the server, and how to fix it. An empty string clears the
	// problem.
	SetNamesProblem(string)
}
