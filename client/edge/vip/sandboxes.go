package vip

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
)

// Sandboxes use the machine's own network, so their packets never cross the bridge. The rules in this file know them by
// the user that owns the socket.
const (
	sandboxCallsChain   = "sandbox_calls"
	sandboxRepliesChain = "sandbox_replies"
	sandboxRefuseChain  = "sandbox_refuse"
)

// sandboxSets are the counterpart of memberSets. They apply to both IP versions.
type sandboxSets struct {
	users     *set
	addresses *set // maps each user to driver.SandboxAddress
	guests    *set
	metadata  *set // the users that may use the metadata service
	ports     *set // the declared ports, each with its user
}

func (s sandboxSets) all() []*set { return []*set{s.users, s.addresses, s.guests, s.metadata, s.ports} }

func userField() field {
	return field{nftables.TypeUID, func(register uint32) expr.Any {
		return &expr.Meta{Key: expr.MetaKeySKUID, Register: register}
	}}
}

func sandboxSetsOf(members []driver.Member) sandboxSets {
	user := []field{userField()}
	s := sandboxSets{
		users:     &set{name: "sandboxes", key: user},
		addresses: &set{name: "sandbox_addresses", key: user, value: nftables.TypeIPAddr},
		guests:    &set{name: "guests", key: user},
		metadata:  &set{name: "sandbox_metadata_users", key: user},
		ports:     &set{name: "sandbox_ports", key: []field{userField(), protocolField(), portField()}},
	}
	for _, m := range members {
		if m.User == 0 {
			continue
		}
		id := native(m.User)
		s.users.add(id)
		s.addresses.elements = append(s.addresses.elements,
			nftables.SetElement{Key: id, Val: driver.SandboxAddress(m.User).AsSlice()})
		if m.Guest {
			s.guests.add(id)
		}
		if m.Metadata {
			s.metadata.add(id)
		}
		for _, p := range m.Ports {
			s.ports.add(id, protocolOf(p), portBytes(p.Number))
		}
	}
	return s
}

// ownSandbox matches what this block's sandboxes send.
func ownSandbox() rule { return rule{}.listed(sandboxSetsOf(nil).users) }

// confineRules protect the block's ports from all sandboxes on the machine, and hand its own ones to the other chains.
func confineRules() []rule {
	anySandbox := rule{}.masked(userField().load(1), native(^uint32(driver.SandboxUsers-1)),
		native(driver.FirstSandboxUser))
	foreign := anySandbox.reply().negated().listed(sandboxSetsOf(nil).ports).negated()
	rules := []rule{ownSandbox().reply().goTo(sandboxRepliesChain)}
	for _, v := range []ipVersion{ip4, ip6} {
		sets := v.memberSets(nil)
		rules = append(rules, foreign.listed(sets.published).goTo(sandboxRefuseChain),
			foreign.listed(sets.closedPorts).toMachine().goTo(sandboxRefuseChain))
	}
	return append(rules, ownSandbox().goTo(sandboxCallsChain))
}

// sandboxCallRules are the counterpart of isolateRules.
func (b *Block) sandboxCallRules(lan netip.Addr) []rule {
	var all rule
	sets := sandboxSetsOf(nil)
	rules := []rule{all.to(b.network.Services()).accept(), all.to(only(b.DNS())).port(53).accept()}
	refuse := func(matches ...rule) {
		for _, r := range matches {
			rules = append(rules, r.goTo(sandboxRefuseChain))
		}
	}
	for _, loopback := range parsePrefixes("127.0.0.0/8", "::1/128") { // QEMU's gateway leads there.
		refuse(all.listed(sets.guests).to(loopback))
	}
	for _, service := range metadataServices() {
		refuse(all.to(service).listed(sets.metadata).negated())
	}
	rules = append(rules, all.listed(sets.ports).toMachine().accept())
	refuse(all.to(b.network.Prefix()), all.to(IPv6Prefix(b.network.Prefix())),
		all.out(ownInterfaces), all.out("docker*"), all.out("podman*"))
	return append(rules, tagRules(lan)...)
}

// sandboxReplyRules keep a program from serving on a port that its task doesn't declare, such as a database's default
// one. Only the reply shows whose port it is.
func sandboxReplyRules() []rule {
	var all rule
	rules := []rule{
		all.listed(sandboxSetsOf(nil).ports.bySourcePort()).accept(),
		// The packets of the kernel's WireGuard belong to the socket whose data they carry.
		all.protocol(unix.IPPROTO_UDP).fromPorts(api.DefaultTunnelPort, lastAgentPort).accept(),
	}
	for _, v := range []ipVersion{ip4, ip6} { // It must not stand in for another task.
		rules = append(rules, all.listed(v.memberSets(nil).programPorts.bySourcePort()).drop())
	}
	return append(rules, all.out("lo").accept(), all.drop())
}

// sandboxSourceRule gives a sandbox's calls to the edge the address by which the edge knows it.
func (b *Block) sandboxSourceRule() rule {
	addresses := sandboxSetsOf(nil).addresses
	return rule{}.to(only(b.DNS())).and(userField().load(1),
		&expr.Lookup{SourceRegister: 1, DestRegister: 1, IsDestRegSet: true, SetName: addresses.name},
		&expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(ip4), RegAddrMin: 1})
}
