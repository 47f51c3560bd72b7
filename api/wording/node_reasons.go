package wording

import (
	"fmt"
	"strings"

	"cube/api/reason"
)

var nodeTexts = map[reason.Kind]string{
	reason.StateUnsaved:       "failed to save client state: {1}",
	reason.EdgeNotStarted:     "the edge process failed to start: {1}. See {2}",
	reason.EdgeNotReplaced:    "the edge process will keep its old version and settings until the agent restarts, because its replacement failed to start: {1}. See {2}",
	reason.EdgePortTaken:      "the edge can't expose port {1}: {2}",
	reason.RangeOverlaps:      "the cluster's range {1} overlaps the route to {2} on {3}. Choose another in the network block, such as {4}, with 'cube settings apply'",
	reason.ForwardingOff:      "IP forwarding is off, which cuts this node's containers off from other machines. Run 'sysctl -w net.ipv4.ip_forward=1', and look in /etc/sysctl.d for what has turned it off",
	reason.BridgeIsUnfiltered: "containers on this node can reach each other directly. To prevent that, run this on the node: modprobe br_netfilter",

	reason.WritersFrozen: "what writes to {1} is frozen, because a majority of the servers doesn't renew its lease. Check the node's connections to port 5556 of all servers",
	reason.LeaseProcess:  "the process that renews leases doesn't run: {1}",
	reason.LeaseEnded:    "the lease of its volume ended while it was starting",

	reason.NoServiceNames:  "containers on this node can't reach services by name: {1}",
	reason.Unprotected:     "{1}. Until then, its instances' ports and the cloud's metadata service are unprotected",
	reason.NoInstanceStart: "{1}. Until then, no instances start on this node",
	reason.AgentNotRoot:    "the agent is not running as root. Start it with sudo",
	reason.NeedsNetAdmin:   "{1}. Give the agent the CAP_NET_ADMIN capability",
	reason.NeedsNftables:   "{1}. Check that the kernel supports nftables with NAT, and restart the agent",
	reason.EngineRootless:  "Docker is running in rootless mode. Use a Docker engine that runs as root",
	reason.EngineElsewhere: "Docker is running on another machine or in a VM. Run the agent on the same host as Docker Engine",
	reason.BridgeElsewhere: "Docker's bridge is not in the agent's network namespace. Run the agent in Docker's network namespace",
	reason.FirewallBlocks:  "a firewall blocks traffic from {1} to {2}. To allow it, run this on the node: iptables -I INPUT -i {1} -d {2} -j ACCEPT",
}

var nodePhrases = map[reason.Kind]func(arguments) string{reason.Orphans: orphansPhrase, reason.EdgeLacks: lackPhrase}

func orphansPhrase(a arguments) string {
	which := "them"
	if a.number(1) == 1 {
		which = "it"
	} else if a.number(1) > a.number(3) {
		which = "the first " + a.text(3)
	}
	return fmt.Sprintf("Cube no longer manages %s (%s) started before this node's data directory was reset. To remove %s, run this on the node: docker rm -f %s",
		count(a.number(1), "container"), "job "+strings.ReplaceAll(a.text(2), " ", ", job "), which,
		strings.Join(a[min(3, len(a)):], " "))
}

func lackPhrase(a arguments) string {
	switch a.text(1) {
	case "flows":
		return "the edge's table of UDP flows was full, so it dropped the idlest. Have callers reuse their sockets, or raise net.ipv4.ip_local_port_range and the open file limit"
	case "memory":
		return "the edge was overloaded, and closed the connections that held the most memory. Look for their address in edge.log. If they were real visitors, add memory or another edge"
	case "ports":
		return "the edge ran out of local ports. Have callers reuse their connections, add instances, or widen net.ipv4.ip_local_port_range"
	}
	return "the edge had too many connections, and closed some. Look for the caller in edge.log, or raise the agent's open file limit"
}

// Attribute returns the value of a node's attribute. Those that report trouble may hold codes.
func Attribute(value string) string {
	if r, ok := reason.As(value); ok {
		return Reason(r)
	}
	return value
}
