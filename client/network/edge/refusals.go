package edge

import (
	"context"
	"net/netip"

	"cube/api"
	"cube/client/network/edge/refusal"
	"cube/client/network/edge/vip"
	"cube/internal/model"
)

// refusalList wraps the list in a struct, for the same reason as requestTotals.
type refusalList struct{ Refusals []model.Refusal }

// AwaitRefusals implements client.Config.AwaitRefusals. It fails or returns nothing when the process ends.
func (s *Supervisor) AwaitRefusals(ctx context.Context) ([]model.Refusal, error) {
	var list refusalList
	err := s.await(ctx, request{Method: methodRefusals}, &list)
	return list.Refusals, err
}

// countKernelRefusals adds what the nftables rules have refused to the proxy's own refusals.
func (n *serviceNames) countKernelRefusals() {
	n.mu.Lock()
	list, err := n.Block.TakeRefusals()
	n.mu.Unlock()
	if err != nil { // If the table is missing, reconcile reports it.
		n.Logger.Debug("failed to read the kernel's refusals", "error", err)
	}
	for _, r := range list {
		target := model.RefusedTarget{Kind: api.RefusedAddress, Name: r.To.Addr().String(), Port: r.To.Port(),
			UDP: r.UDP}
		if neighbor, ok := n.Streams.Caller(r.To.Addr()); ok {
			target.Kind = api.RefusedNeighbor
			target.Name = api.ServiceName(neighbor.Job, neighbor.Task)
		} else if vip.IsMetadata(r.To.Addr()) {
			target = model.RefusedTarget{Kind: api.RefusedMetadata, Name: target.Name}
		}
		// Don't report broadcasts. There is no service name that the program could use instead.
		subnet := n.Block.Prefix()
		broadcast := r.To.Addr() == api.AddressAt(subnet, api.PrefixSize(subnet)-1)
		if caller, ok := n.Streams.Caller(r.From); ok && !broadcast {
			n.Streams.Refusals().Add(caller, target, r.Count)
		}
	}
}

// lookups returns an observer that adds unresolved names to the proxy's refusals.
func (n *serviceNames) lookups() *refusal.Lookups {
	namesOf := func(address netip.Addr) string {
		for _, m := range n.Network().Members {
			if m.Address == address {
				return m.NamesOf
			}
		}
		if m := n.jobMember(address); m != nil {
			return m.NamesOf
		}
		return ""
	}
	return &refusal.Lookups{Counter: n.Streams.Refusals(), Caller: n.Streams.Caller, NamesOf: namesOf}
}
