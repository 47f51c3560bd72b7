package api

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"cube/api/brief"
)

// EdgeDNS is the API for the DNS names that the leader keeps pointed at the working edges.
type EdgeDNS interface {
	AdoptEdgeName(ctx context.Context, n EdgeName, w WriteMeta) (*EdgeName, error)
}

// EdgeName is one of the edge_names in the cluster's settings.
type EdgeName struct {
	Name string
}

// EdgeRecord is an A or AAAA record that may send visitors to an edge node.
type EdgeRecord struct {
	Name    string
	Address netip.Addr
	State   EdgeRecordState
	TTL     time.Duration // the longest that a client may have been given
	Sole    bool          `json:",omitempty"` // the cluster has no other edge that could take its place
}

// EdgeRecordState says whether a record is in its zone.
type EdgeRecordState string

const (
	EdgeRecordAdding    EdgeRecordState = "adding"
	EdgeRecordPublished EdgeRecordState = "published"
	EdgeRecordExpiring  EdgeRecordState = "expiring" // it has been deleted, but clients may have cached it
)

// Waits describes what a drain is waiting for.
func (r EdgeRecord) Waits() string {
	if r.State == EdgeRecordExpiring {
		return r.Name + " no longer points to " + r.Address.String() + ", but clients may remember that address for " +
			brief.Duration(r.TTL)
	}
	return r.Name + " still points to " + r.Address.String() + ". If that lasts, see 'cube status'"
}

// AwaitedRecords returns the DNS records that must be gone before a drain of the node is complete.
func (n *Node) AwaitedRecords() []EdgeRecord {
	return slices.DeleteFunc(slices.Clone(n.EdgeRecords), func(r EdgeRecord) bool { return r.Sole })
}

// EdgeAddresses holds the addresses that an edge may have in DNS. A node that turns hostile can't change them.
type EdgeAddresses struct {
	// Recorded is false from when the node gets the edge permission until it is an edge.
	Recorded bool         `json:",omitempty"`
	Current  []netip.Addr `json:",omitempty"`
	Former   []netip.Addr `json:",omitempty"` // newest first; their records may have yet to be deleted
}

// AttributePublicAddresses holds the value of Node.PublicAddresses, separated by spaces.
const AttributePublicAddresses = "edge.public_addresses"

// MaxPublicAddresses limits the addresses of one edge.
const MaxPublicAddresses = 4

// PublicEdge reports whether the node accepts visitors from other machines.
func (n *Node) PublicEdge() bool { return n.Edge != nil && !n.Edge.Local }

// PublicAddresses returns the sorted addresses at which an edge claims that visitors reach it.
func (n *Node) PublicAddresses() (addresses []netip.Addr) {
	for text := range strings.FieldsSeq(n.Attributes[AttributePublicAddresses]) {
		a, _ := netip.ParseAddr(text)
		routable := a.IsGlobalUnicast() && a.Zone() == ""
		if routable && len(addresses) < MaxPublicAddresses {
			addresses = append(addresses, a.Unmap())
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return slices.Compact(addresses)
}
