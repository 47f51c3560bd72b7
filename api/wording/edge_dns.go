package wording

import (
	"fmt"
	"net/netip"
	"strings"

	"cube/api"
)

func dnsProblem(name, summary, why, hint string) api.Problem {
	return rated(api.Problem{Object: api.ProblemRoute, Name: name, Summary: summary,
		Reason: why, Hint: hint, Kind: "edge-dns"})
}

// aboutRecord ties a problem to the node that a record points to.
func aboutRecord(p api.Problem, a netip.Addr, nodeID string) api.Problem {
	p.ID = "record/" + p.Name + "/" + a.String()
	p.Kind = api.KindStaleRecord
	p.NodeID = nodeID
	return p
}

// DNSProviderProblem says that the records of an edge name can't be read or changed.
func DNSProviderProblem(name string, err error) api.Problem {
	return dnsProblem(name, "DNS records can't be updated", fmt.Sprintf("The last attempt failed: %.400v.", err), "")
}

// UnadoptedNameProblem says that an edge name may belong to another cluster.
func UnadoptedNameProblem(name string, restored bool) api.Problem {
	why := "Another cluster has marked the name as its own."
	if restored {
		why = "This cluster was restored or recovered, and another one may still serve the name."
	}
	return dnsProblem(name, "DNS records are left alone", why,
		"To send its visitors to this cluster, run 'cube route adopt "+name+"'.")
}

// ForeignAddressProblem says that an edge name has a record that somebody else has made.
func ForeignAddressProblem(name string, a netip.Addr) api.Problem {
	return dnsProblem(name, "DNS records are left alone",
		fmt.Sprintf("It points to %s, which is not the public address of an edge.", a),
		"Delete that record, or take the name out of edge_names.")
}

// EmptyNameProblem says that an edge name has no address yet.
func EmptyNameProblem(name string) api.Problem {
	return dnsProblem(name, "No DNS record", "No edge answers at a public address.", "")
}

// KeptRecordProblem says why an edge that seems to be out of service stays in DNS.
func KeptRecordProblem(name, nodeID, node string, a netip.Addr, doubted bool) api.Problem {
	why := "No other edge is ready to take its place."
	if doubted {
		why = "The leader reaches too few edges to tell whether the fault is its own."
	}
	return aboutRecord(dnsProblem(name, fmt.Sprintf("DNS still points to %s (node %s)", a, node), why, ""), a, nodeID)
}

// StaleRecordProblem names a record that the operator has to change. state is "down", "drained" or "no longer an edge".
func StaleRecordProblem(name, recordType string, a netip.Addr, nodeID, node, state string) api.Problem {
	p := dnsProblem(name, "A DNS record needs a change",
		fmt.Sprintf("It sends visitors to node %s, which is %s.", node, state),
		fmt.Sprintf("Remove %s from the %s records of %s, or replace it with a working edge's address.", a, recordType,
			name))
	return aboutRecord(p, a, nodeID)
}

// EdgeProbeProblem says that the leader gets no good answer from the edge of a node that is up.
func EdgeProbeProblem(n *api.Node, target netip.AddrPort, err error) api.Problem {
	return rated(api.Problem{ID: "probe/" + target.String(), Kind: api.KindEdgeProbe, NodeID: n.ID,
		Object: api.ProblemNode, Name: n.Name,
		Summary: "Edge fails its probe", Reason: fmt.Sprintf("The leader's last result was: %v.", err),
		Hint: fmt.Sprintf("Check that the servers can reach %s.", target)})
}

// EdgeAddressProblem says that an edge has no public address, or one that no operator has accepted.
func EdgeAddressProblem(node string, claimed []netip.Addr) api.Problem {
	p := rated(api.Problem{Kind: "edge-address",
		Object: api.ProblemNode, Name: node,
		Summary: "Edge has no public address", Reason: "It can't be added to DNS.",
		Hint: "Set public_addresses in its edge block, restart its agent, and run 'cube node edge -allow " + node + "'."})
	if len(claimed) > 0 {
		p.Summary = "Edge has a new public address"
		p.Reason = "It now reports " + strings.Trim(fmt.Sprint(claimed), "[]") + "."
		p.Hint = "To put that into DNS, run 'cube node edge -allow " + node + "'."
	}
	return p
}
