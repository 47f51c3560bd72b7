package scheduler

import (
	"slices"

	"cube/api"
	"cube/api/reason"
)

// startCanaries starts canaries alongside instances of the previous version. Instances that must migrate off their
// nodes are skipped, because a slot cannot have both a canary and a replacement on another node.
func (c *reconciler) startCanaries(r *request, slots []slot, p *updateProgress, canaries int) {
	notDraining := func(indexes []int) []int {
		return slices.DeleteFunc(slices.Clone(indexes), func(i int) bool { return c.evicting(slots[i].last) != nil })
	}
	missing := min(canaries, len(slots)) - p.current
	next := takeUpToLimit(missing, 0, notDraining(p.healthy), notDraining(p.unhealthy))
	rest := c.startSuccessors(r, slots, next, true)
	if len(rest) > 0 && !c.displacePreviews(r, &slots[rest[0]]) {
		c.explainNoRoomForBoth(r, slots, next, rest, "canary")
	}
	switch {
	case len(next) > 0 && len(p.busy) == 0:
		c.waitInUpdate(c.waitsFor(r.task, &slots[next[0]]))
	case len(next) > 0, p.unready:
		c.waitInUpdate(c.waitsFor(r.task, &slots[p.busy[0]]))
	case missing > 0 && len(p.busy) > 0:
		c.waitInUpdate(c.waitsFor(r.task, &slots[p.busy[0]]))
	case missing > 0:
		c.result.Status = api.EvalBlocked
		c.report(reason.CanariesWait.New(c.job.Version))
	default:
		c.result.Status = api.EvalBlocked
		c.report(reason.AwaitPromotion.New(c.job.Version))
	}
}
