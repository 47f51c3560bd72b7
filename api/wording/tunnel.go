package wording

import (
	"cmp"
	"fmt"
	"strings"

	"cube/api"
	"cube/api/brief"
)

// Tunnel says what encrypts a node's traffic, or why nothing does. It returns "" if the node doesn't say.
func Tunnel(n *api.Node) string {
	const exposed = ", so tasks' traffic between machines is not encrypted"
	const open = ", and their ports are open to anyone who can reach the machine"
	kind := api.TunnelKind(n.Attributes[api.AttributeTunnel])
	if trouble := n.Attributes[api.AttributeTunnelTrouble]; trouble != "" {
		return "down: " + trouble
	}
	return map[api.TunnelKind]string{
		api.TunnelKernel:       fmt.Sprintf("WireGuard (kernel), UDP port %d", n.Tunnel.Port),
		api.TunnelUserspace:    fmt.Sprintf("WireGuard (userspace), UDP port %d", n.Tunnel.Port),
		api.TunnelDev:          "none with -dev" + exposed,
		api.TunnelLoopback:     "none: the node has a loopback address",
		api.TunnelUnprivileged: "none without root and CAP_NET_ADMIN" + exposed + open,
		api.TunnelRemoteEngine: "none with a remote or rootless Docker" + exposed + open,
	}[kind]
}

// TunnelDownProblem describes a node that can't run its tunnel.
func TunnelDownProblem(n *api.Node) api.Problem {
	return nodeProblem(api.KindTunnel, n, "Tunnel is down",
		n.Name+" can't run its tunnel: "+brief.Text(n.Attributes[api.AttributeTunnelTrouble], 300)+".",
		"Fix this on the machine.")
}

// NoTunnelProblem describes a node without a tunnel in a cluster whose other nodes have one.
func NoTunnelProblem(n *api.Node) api.Problem {
	return nodeProblem("no-tunnel", n, "Node has no tunnel",
		"Traffic to its tasks is not encrypted, and it can't reach tasks on machines that have a tunnel.",
		"To see why, run 'cube node status "+n.Name+"'.")
}

// BlockedTunnelProblem describes a node that doesn't respond through the tunnel. from lists the nodes that have tried.
func BlockedTunnelProblem(to *api.Node, from []*api.Node) api.Problem {
	callers := from[0].Name
	if len(from) == 2 {
		callers += " and " + from[1].Name
	} else if len(from) > 2 {
		callers += ", " + from[1].Name + " and " + count(len(from)-2, "other node")
	}
	p := nodeProblem(api.KindTunnel, to, "Tunnel is blocked",
		fmt.Sprintf("%s can't reach %s at %s, UDP port %d.", callers, to.Name,
			cmp.Or(to.ExternalAddress(), to.Address), to.Tunnel.Port),
		fmt.Sprintf("Allow UDP port %d between the nodes, in both directions.", to.Tunnel.Port))
	if own := from[0].Tunnel.Port; own != 0 && own != to.Tunnel.Port { // The responses may be what is blocked.
		p.Hint = fmt.Sprintf("Allow UDP ports %d and %d between the nodes, in both directions.", to.Tunnel.Port, own)
	}
	if to.BehindNAT() && from[0].BehindNAT() {
		p.Hint += " Both are behind NAT: forward the port to one of them."
	}
	return p
}

// CutOff words a problem with the tunnel for a job that runs on an affected node.
func CutOff(job string, on *api.Node, p api.Problem) (summary, fix string) {
	return fmt.Sprintf("%s runs on %s, but %s", job, on.Name, strings.TrimSuffix(p.Reason, ".")),
		strings.ToLower(p.Hint[:1]) + strings.TrimSuffix(p.Hint[1:], ".")
}
