package driver

import (
	"net/netip"
	"slices"
	"strings"

	"cube/api"
)

// JobNetworks describes the networks of a job that runs together. A container on them is not on the Bridge.
type JobNetworks struct {
	Owner   string // the job
	Version uint64 // of the owner
	// Joined has all of the container's names in Aliases. Hooks and one-off jobs have neither names nor addresses.
	Joined  []api.JobNetwork
	Claimed api.NetworkNames
}

// JobAddress is a member's address on one of its job's networks.
type JobAddress struct {
	Bridge  string // the name of the network's interface on the node
	Address netip.Addr
}

// JobBridges returns how the interfaces of job networks begin, given the name of the client's own bridge.
func JobBridges(bridge string) string { return bridge + "-" }

// Meets reports whether two members have a job network in common.
func (m Member) Meets(other Member) bool {
	return slices.ContainsFunc(m.JobAddresses, func(a JobAddress) bool {
		return slices.ContainsFunc(other.JobAddresses, func(b JobAddress) bool { return a.Bridge == b.Bridge })
	})
}

// Service returns the Caller without its slot.
func (m Member) Service() string {
	_, name, _ := strings.Cut(m.Caller, ".")
	return name
}
