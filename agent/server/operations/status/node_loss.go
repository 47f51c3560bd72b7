package status

import (
	"context"
	"slices"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
	"cube/scheduler/whatif"
)

// maxSimulations caps the number of simulations used to check whether the cluster can survive the loss of any single
// node. Each takes 3 to 8 ms in a large, full cluster. None are needed if there is enough spare capacity.
const maxSimulations = 250

// nodeLosses is the part of the forecast that is costly, and the same for all callers.
type nodeLosses struct {
	check   *api.NodeLossCheck
	outages map[string][]outage // by node ID
}

// checkNodeLoss runs the node-loss check or returns a cached result. The result is shared and must not be modified.
func (s *Service) checkNodeLoss(ctx context.Context, snapshot *fsm.Snapshot, mayLag bool,
	o scheduler.Options) (nodeLosses, error) {
	return s.lossCache.getWithoutDelay(ctx, snapshot.Index(), mayLag, func(ctx context.Context) nodeLosses {
		return nodeLosses{check: whatif.CheckNodeLoss(ctx, snapshot, maxSimulations, o),
			outages: withSites(snapshot, whatif.Outages(snapshot, snapshot.Jobs(), maxListedMachines, o))}
	})
}

func filterNodeLoss(p *api.Permissions, shared *api.NodeLossCheck) *api.NodeLossCheck {
	check := new(*shared)
	check.Critical = slices.Clone(check.Critical)
	for i := range check.Critical {
		loss := &check.Critical[i]
		isHidden := func(c api.LossCause) bool { return !p.Sees(c.Instance) }
		loss.Causes = slices.DeleteFunc(slices.Clone(loss.Causes), isHidden)
		if !p.Sees(loss.Instance) {
			loss.Instance = model.HiddenName
			loss.Lacks = api.Filter{}
		}
	}
	return check
}
