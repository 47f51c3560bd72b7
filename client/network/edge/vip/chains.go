package vip

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"cube/api"
)

const (
	// filterPriority is after connection tracking and before NAT, so the rules see the address that the caller dialed.
	filterPriority = -140
	// natPriority places the NAT rules of all blocks before Docker's, which would claim port 53 if a container
	// published it.
	natPriority = -110 - maxBlocks
	// masqueradePriority is where Docker gives a container's packets the address of the machine.
	masqueradePriority = 100

	firstAgentPort, lastAgentPort = 5555, api.DefaultTunnelPort + 7

	refuseChain    = "refuse"       // records an attempt, and continues with answerChain
	answerChain    = "answer"       // tells the caller that the port is closed
	recipientChain = "recipient"    // refuses a call that is meant for an earlier owner of the port
	bridgesChain   = "bridges"      // keeps tasks away from the networks of other containers
	privateChain   = "private_port" // decides on a packet for a private port that didn't come through the tunnel
)

// metadataServices returns the addresses at which cloud providers hand out a machine's credentials.
func metadataServices() []netip.Prefix {
	return parsePrefixes(
		"169.254.169.254/32",                   // nearly all providers
		"169.254.170.0/27", "fd00:ec2::23/128", // AWS, for containers
		"fd00:ec2::254/128",                   // AWS
		"fd20:ce::254/128",                    // Google
		"168.63.129.16/32",                    // Azure
		"100.100.100.200/32",                  // Alibaba
		"169.254.0.23/32",                     // Tencent
		"169.254.42.42/32", "fd00:42::42/128", // Scaleway
		"192.0.0.192/32", "fd00:c1::a9fe:a9fe/128", // Oracle
		"fd00:a9fe:a9fe::1/128", // Akamai
	)
}

// IsMetadata reports whether addr belongs to a cloud's metadata service.
func IsMetadata(addr netip.Addr) bool {
	return slices.ContainsFunc(metadataServices(), only(addr).Overlaps)
}

func parsePrefixes(texts ...string) (list []netip.Prefix) {
	for _, text := range texts {
		list = append(list, netip.MustParsePrefix(text))
	}
	return list
}

type chain struct {
	*nftables.Chain
	rules []rule
}

// chains returns the table's chains, each before those that refer to it.
func (b *Block) chains(r Redirect) []chain {
	plain := func(name string, rules []rule) chain {
		return chain{&nftables.Chain{Name: name}, rules}
	}
	hooked := func(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority int, rules []rule) chain {
		return chain{&nftables.Chain{Name: name, Type: kind, Hooknum: hook,
			Priority: new(nftables.ChainPriority(priority))}, rules}
	}
	const filter, nat = nftables.ChainTypeFilter, nftables.ChainTypeNAT
	var all rule
	return []chain{
		plain(answerChain, []rule{
			all.protocol(unix.IPPROTO_TCP).and(&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}),
			all.and(&expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_PORT_UNREACH}),
		}),
		plain(refuseChain, refuseRules()),
		plain(bridgesChain, bridgeRules()),
		plain(recipientChain, recipientRules()),
		hooked("local", filter, nftables.ChainHookOutput, filterPriority, []rule{checkRecipient()}),
		plain(privateChain, privatePortRules(r.LAN)),
		// A container must get its refusal before the guard of another client drops the packet.
		hooked("isolate", filter, nftables.ChainHookPrerouting, filterPriority-1, b.isolateRules()),
		hooked("guard", filter, nftables.ChainHookPrerouting, filterPriority, b.guardRules(r.LAN)),
		hooked("confine", filter, nftables.ChainHookInput, filterPriority, append(
			[]rule{all.to(only(b.DNS())).protocol(unix.IPPROTO_UDP).port(r.DNS.UDP).accept()}, b.internalRules()...)),
		hooked("transit", filter, nftables.ChainHookForward, filterPriority, b.transitRules(r)),
		hooked("containers", nat, nftables.ChainHookPrerouting, natPriority,
			slices.Concat(b.publishRules(), []rule{b.foreign().accept()}, b.redirectRules(r))),
		// If several clients have the same range, the first one serves the machine's own programs.
		hooked("node", nat, nftables.ChainHookOutput, natPriority+b.index(),
			append(b.publishRules(), b.redirectRules(r)...)),
		hooked("outbound", nat, nftables.ChainHookPostrouting, masqueradePriority-1,
			append(b.reservedSourceRules(&expr.Masq{FullyRandom: true}), b.masqueradeRules()...)),
		// The kernel can pick a reserved port by chance, and a container can try as often as it likes.
		hooked("masqueraded", filter, nftables.ChainHookPostrouting, masqueradePriority+1,
			append(b.reservedSourceRules(&expr.Verdict{Kind: expr.VerdictDrop}),
				// The route to a sandbox ends with it, and its packets must not take the default route.
				all.to(b.Prefix()).outInterface(ownInterfaces).negated().outInterface("lo").negated().drop())),
	}
}

// reservedSourceRules apply an action to a container's new connections from the ports of SSH, the edge and the agents.
// Masquerading keeps the source port, so the container would get what its peer sends to that port of the machine.
func (b *Block) reservedSourceRules(action expr.Any) (rules []rule) {
	for _, own := range b.ownTraffic() {
		leaving := rule{}.state(expr.CtStateBitNEW).and(own...).outInterface(ownInterfaces).negated()
		tcp, udp := leaving.protocol(unix.IPPROTO_TCP), leaving.protocol(unix.IPPROTO_UDP)
		rules = append(rules,
			tcp.fromPorts(22, 22).and(action),
			tcp.fromPorts(80, 80).and(action),
			tcp.fromPorts(443, 443).and(action),
			tcp.fromPorts(firstAgentPort, lastAgentPort).and(action),
			udp.fromPorts(firstAgentPort, lastAgentPort).and(action))
	}
	return rules
}

func refuseRules() []rule {
	var all rule
	rules := []rule{all.state(expr.CtStateBitINVALID).drop()} // A reset could end a connection that is allowed.
	for _, v := range []ipVersion{ip4, ip6} {
		rules = append(rules, all.protocol(unix.IPPROTO_TCP).record(v.refusals()),
			all.protocol(unix.IPPROTO_UDP).record(v.refusals()))
	}
	return append(rules, all.goTo(answerChain))
}

// redirectRules lead DNS queries and the traffic for services to the edge.
func (b *Block) redirectRules(r Redirect) []rule {
	var all rule
	local := b.DNS()
	dns, services := all.to(only(local)), all.to(b.network.Services())
	rules := []rule{
		dns.protocol(unix.IPPROTO_UDP).port(53).dnat(local, r.DNS.UDP),
		dns.protocol(unix.IPPROTO_TCP).port(53).dnat(local, r.DNS.TCP),
		services.protocol(unix.IPPROTO_TCP).dnat(local, r.Proxy.TCP),
		services.protocol(unix.IPPROTO_UDP).dnat(local, r.Proxy.UDP),
		services.protocol(unix.IPPROTO_ICMP).dnat(local, 0), // Answer pings, which users often try.
	}
	if r.Proxy6 == (Ports{}) {
		return rules
	}
	services = all.to(IPv6Prefix(b.network.Services()))
	return append(rules,
		services.protocol(unix.IPPROTO_TCP).dnat(IPv6(local), r.Proxy6.TCP),
		services.protocol(unix.IPPROTO_UDP).dnat(IPv6(local), r.Proxy6.UDP),
		services.protocol(unix.IPPROTO_ICMPV6).dnat(IPv6(local), 0))
}

// isolateRules decide what the block's containers and sandboxes may send.
func (b *Block) isolateRules() []rule {
	var all rule
	ethernet := all.equals(meta(expr.MetaKeyIIFTYPE), binary.NativeEndian.AppendUint16(nil, unix.ARPHRD_ETHER)...)
	rules := []rule{b.foreign().accept(), neighborDiscovery().accept(), all.to(loopback()).drop()}
	for _, v := range []ipVersion{ip4, ip6} {
		sets, gateway := v.memberSets(nil), v.prefix(only(b.DNS()))
		rules = append(rules,
			// The edge knows a caller by its address. Forging an IPv6 address takes no capability, unlike a MAC.
			all.inInterface(b.jobBridges()).negated().from(v.prefix(b.Prefix())).negated().drop(),
			all.inInterface(b.jobBridges()).listed(sets.jobAddresses).negated().drop(),
			all.from(gateway).drop(),
			ethernet.listed(sets.containers).listed(sets.macs).negated().drop(),

			all.version(v).natReply().accept(),
			all.to(v.prefix(b.network.Services())).admit(),
			all.to(gateway).port(53).admit(),
			all.listed(sets.ownPorts).admit(),
			all.listed(sets.published).goTo(refuseChain),
			all.listed(sets.closedPorts).toMachine().goTo(refuseChain),
			all.to(v.prefix(b.network.Prefix())).to(gateway).negated().goTo(refuseChain))
	}
	for _, service := range metadataServices() {
		users := versionOf(service.Addr()).memberSets(nil).metadata
		rules = append(rules, all.to(service).listed(users).negated().goTo(refuseChain))
	}
	return rules
}

// neighborDiscovery matches the messages that IPv6 needs on a link. The kernel doesn't track them.
func neighborDiscovery() rule {
	return rule{}.protocol(unix.IPPROTO_ICMPV6).state(expr.CtStateBitUNTRACKED)
}

// guardRules keep everyone else away from the instances. They go by interface, because a neighbor can send packets
// with any addresses to this machine.
func (b *Block) guardRules(lan netip.Addr) []rule {
	var all rule
	nodes, foreign := b.network.Nodes(), b.foreign()
	rules := []rule{
		all.inInterface("lo").accept(),
		all.inInterface(ownInterfaces).admitted().accept(),
		all.from(nodes).inInterface(tunnels).negated().drop(),
		foreign.from(b.Prefix()).drop(),
		foreign.from(IPv6Prefix(b.Prefix())).drop(),
		all.natReply().accept(),
		all.to(loopback()).drop(),                  // Before version 28, Docker forwards these to its published ports.
		all.from(nodes).to(nodes).negated().drop(), // Other nodes must not use this one as a router.
		all.to(nodes).inInterface(tunnels).negated().drop(),
		foreign.to(b.Prefix()).drop(),
		foreign.to(IPv6Prefix(b.Prefix())).drop(),
		all.inInterface(tunnels).and(checkRecipient()...),
		all.to(nodes).listed(ip4.memberSets(nil).programPorts).admit(),
		all.inInterface(tunnels).accept(),
	}
	for _, network := range api.PrivateNetworks() {
		if lan.Is4() && network.Addr().Is4() {
			rules = append(rules, all.from(network).to(only(lan)).and(checkRecipient()...))
		}
	}
	for _, v := range []ipVersion{ip4, ip6} {
		sets := v.memberSets(nil)
		rules = append(rules, all.listed(sets.published).goTo(privateChain),
			all.listed(sets.closedPorts).toMachine().goTo(privateChain))
	}
	return rules
}

func privatePortRules(lan netip.Addr) []rule {
	var all rule
	rules := []rule{all.inInterface(ownInterfaces).goTo(answerChain)}
	if !lan.IsValid() {
		return append(rules, all.drop())
	}
	for _, bridge := range []string{"docker*", "podman*", "br-*"} {
		rules = append(rules, all.inInterface(bridge).toInterface().negated().drop())
	}
	// The source matters too, because clouds translate a machine's public address to its private one.
	for _, network := range api.PrivateNetworks() {
		if versionOf(network.Addr()) == versionOf(lan) {
			rules = append(rules, all.from(network).to(only(lan)).accept())
		}
	}
	return append(rules, all.drop())
}

// transitRules cover the packets that can only be judged by where they would leave the machine.
func (b *Block) transitRules(r Redirect) []rule {
	var all rule
	rules := []rule{all.inInterface(ownInterfaces).clampMSS(), all.outInterface(ownInterfaces).clampMSS()}
	rules = append(rules, all.listed(withinJobNetwork(nil)).admit())
	rules = append(rules, b.internalRules()...)
	if r.NoRouter6 {
		rules = append(rules, noRouter6Rules()...)
	}
	for name := range strings.FieldsSeq(r.NoRouter) {
		rules = append(rules, all.inInterface(name).outInterface(linkPrefix+"*").negated().drop())
	}
	// Docker admits its containers' packets to the machine's firewall. For sandboxes and IPv6, that happens here.
	return append(rules,
		all.inInterface(b.links()).translated().admit(),
		all.outInterface(b.links()).translated().admit(),
		all.outInterface(b.links()).natReply().admit(),
		all.version(ip6).outInterface(b.Bridge()).natReply().admit(),
		all.translated().accept(),
		all.outInterface(b.jobBridges()).natReply().admit(),
		all.outInterface(b.jobBridges()).drop(),
		all.to(b.network.Services()).drop(),
		all.to(IPv6Prefix(b.network.Services())).drop(),
		neighborDiscovery().accept(),
		b.foreign().accept(),
		all.outInterface(ownInterfaces).drop(), // broadcast and multicast
		all.outInterface("docker*").goTo(refuseChain),
		all.outInterface("podman*").goTo(refuseChain),
		all.version(ip4).inInterface(b.Bridge()).accept(),
		all.version(ip4).inInterface(b.jobBridges()).accept(),
		all.and(&expr.Verdict{Kind: expr.VerdictJump, Chain: bridgesChain}),
		all.admit(),
	)
}

// bridgeRules keep sandboxes and IPv6 traffic out of other containers' networks. Docker's own isolation doesn't cover
// them. Docker's bridges can have any name, so every bridge is closed unless it has a port that is not a veth pair,
// such as a network card.
func bridgeRules() []rule {
	const kind = 27 // NFT_META_OIFKIND
	closed := rule{}.equals(meta(kind), interfaceName("bridge")...)
	links, _ := netlink.LinkList() // The next renewal tries again.
	open := map[int]bool{}
	for _, l := range links {
		if l.Type() != "veth" {
			open[l.Attrs().MasterIndex] = true
		}
	}
	var rules []rule
	for _, l := range links {
		if open[l.Attrs().Index] {
			rules = append(rules, rule{}.outInterface(l.Attrs().Name).admit())
		}
	}
	return append(rules, closed.goTo(refuseChain))
}
