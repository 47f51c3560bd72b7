package wording

import (
	"fmt"

	"cube/api"
)

// RebalancePlan returns a one-line summary of the plan.
func RebalancePlan(p *api.RebalancePlan) string {
	switch {
	case len(p.Moves) == 0 && p.Looked == 0:
		return "Nothing to move: no instances can be moved"
	case len(p.Moves) == 0:
		return fmt.Sprintf("Nothing to move: no instance would benefit enough from moving (%d checked)", p.Looked)
	case p.More:
		return count(len(p.Moves), "move") + ". To move more instances, rebalance again afterward"
	}
	return count(len(p.Moves), "move")
}
