package vip

import (
	"net/netip"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"cube/client/driver"
)

// memberSets hold everything that the rules know about instances, so that a start or stop changes no rule. A sandbox
// counts as a container.
type memberSets struct {
	containers *set
	sandboxes  *set
	macs       *set // each container's hardware address
	metadata   *set // the containers that may use the metadata service
	published  *set // the containers' private host ports
	ownPorts   *set // the same, each with its container

	jobAddresses *set // the addresses on job networks, each with its bridge
	internal     *set // those of them that have no way out

	programPorts *set // the ports of programs that run directly on the machine
	closedPorts  *set // those of them that are private
}

// setsOf returns all sets that describe members.
func setsOf(members []driver.Member) []*set {
	private, public := portMaps(members)
	ports, recipients := recipientSets(members)
	return slices.Concat(ip4.memberSets(members).all(), ip6.memberSets(members).all(),
		[]*set{private, public, ports, recipients, withinJobNetwork(members)})
}

func (s memberSets) all() []*set {
	return []*set{s.containers, s.sandboxes, s.macs, s.metadata, s.published, s.ownPorts, s.programPorts, s.closedPorts,
		s.jobAddresses, s.internal}
}

func (v ipVersion) memberSets(members []driver.Member) memberSets {
	s := memberSets{
		containers:   v.newSet("containers", v.source()),
		sandboxes:    v.newSet("sandboxes", v.source()),
		macs:         v.newSet("macs", sourceMACField(), v.source()),
		metadata:     v.newSet("metadata_users", v.source()),
		published:    v.newSet("published", v.destination(), protocolField(), portField()),
		ownPorts:     v.newSet("own_ports", v.source(), v.destination(), protocolField(), portField()),
		jobAddresses: v.newSet("job_addresses", interfaceField(expr.MetaKeyIIFNAME), v.source()),
		internal:     v.newSet("internal_only", v.source()),
		programPorts: v.newSet("program_ports", protocolField(), portField()),
		closedPorts:  v.newSet("closed_ports", protocolField(), portField()),
	}
	for _, m := range members {
		for _, a := range m.JobAddresses {
			if versionOf(a.Address) == v {
				s.addJobAddress(a, m)
			}
		}
		if m.OwnNetwork() {
			s.addContainer(v.prefix(only(m.Address)).Addr(), m)
			continue
		}
		for _, p := range m.Ports {
			s.programPorts.add(protocolOf(p), portBytes(p.Number))
			if !p.Public {
				s.closedPorts.add(protocolOf(p), portBytes(p.Number))
			}
		}
	}
	return s
}

func (s memberSets) addContainer(address netip.Addr, m driver.Member) {
	s.containers.add(address.AsSlice())
	s.macs.add(m.MAC(), address.AsSlice())
	if m.Sandbox {
		s.sandboxes.add(address.AsSlice())
	}
	s.addRights(address, m)
}

// addRights records what only this member may reach.
func (s memberSets) addRights(address netip.Addr, m driver.Member) {
	if m.Metadata {
		s.metadata.add(address.AsSlice())
	}
	for _, host := range m.Hosts {
		for _, p := range m.Ports {
			if !p.Public && versionOf(host) == versionOf(address) {
				s.published.add(host.AsSlice(), protocolOf(p), portBytes(p.Number))
				s.ownPorts.add(address.AsSlice(), host.AsSlice(), protocolOf(p), portBytes(p.Number))
			}
		}
	}
}

func protocolOf(p driver.HostPort) []byte {
	if p.UDP {
		return []byte{unix.IPPROTO_UDP}
	}
	return []byte{unix.IPPROTO_TCP}
}
