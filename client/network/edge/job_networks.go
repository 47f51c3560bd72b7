package edge

import (
	"net/netip"
	"slices"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

// jobMember returns the member that has an address on a job network, or nil.
func (n *networkState) jobMember(address netip.Addr) *driver.Member {
	for i := range n.Members {
		for _, a := range n.Members[i].JobAddresses {
			if a.Address == address {
				return &n.Members[i]
			}
		}
	}
	return nil
}

// hides reports whether a service is a task of the caller's own job, and has no network in common with the caller. All
// instances of that job are on this node. Once the job no longer runs together, its old instances reach the new ones.
func (n *networkState) hides(caller netip.Addr, service *model.Service) bool {
	m := n.jobMember(caller)
	if m == nil || !service.Together {
		return false
	}
	inOwnJob := m.NamesOf == service.Job && slices.Contains(m.JobNames, service.Task)
	if !inOwnJob {
		return false
	}
	name := api.ServiceName(service.Job, service.Task)
	return !slices.ContainsFunc(n.Members, func(o driver.Member) bool { return o.Service() == name && m.Meets(o) })
}

func (n *serviceNames) jobMember(address netip.Addr) *driver.Member {
	return n.Network().jobMember(address)
}

func (n *serviceNames) hides(caller netip.Addr, service *model.Service) bool {
	return n.Network().hides(caller, service)
}
