package vip

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"cube/client/driver"
)

// A job that runs together has bridges of its own. What leaves such a bridge passes the same rules as on the block's.

func (b *Block) jobBridges() string { return driver.JobBridges(b.Bridge()) + "*" }

func interfaceField(key expr.MetaKey) field {
	return field{nftables.TypeIFName, func(register uint32) expr.Any {
		return &expr.Meta{Key: key, Register: register}
	}}
}

// withinJobNetwork matches the packets that stay on a job's bridge.
func withinJobNetwork(members []driver.Member) *set {
	s := &set{name: "job_networks",
		key: []field{interfaceField(expr.MetaKeyIIFNAME), interfaceField(expr.MetaKeyOIFNAME)}}
	seen := map[string]bool{}
	for _, m := range members {
		for _, a := range m.JobAddresses {
			if !seen[a.Bridge] {
				seen[a.Bridge] = true
				s.add(interfaceName(a.Bridge), interfaceName(a.Bridge))
			}
		}
	}
	return s
}

func (s memberSets) addJobAddress(a driver.JobAddress, m driver.Member) {
	s.jobAddresses.add(interfaceName(a.Bridge), a.Address.AsSlice())
	if m.Internal {
		s.internal.add(a.Address.AsSlice())
	}
	s.addRights(a.Address, m)
}

// internalRules let a container that only has internal networks answer, but not call. Neighbor discovery has no
// direction, so it passes.
func (b *Block) internalRules() (rules []rule) {
	for _, v := range []ipVersion{ip4, ip6} {
		rules = append(rules,
			rule{}.inInterface(b.jobBridges()).listed(v.memberSets(nil).internal).reply().negated().goTo(answerChain))
	}
	return rules
}
