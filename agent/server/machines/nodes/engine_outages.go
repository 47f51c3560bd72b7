package nodes

import (
	"iter"
	"slices"
	"time"

	"cube/api"
)

// engineGrace is how long a node's engine may be down before its instances are replaced. It covers a restart of Docker,
// which gives its containers ten seconds to stop.
const engineGrace = 45 * time.Second

// engineOutages times the grace periods of nodes whose engine is down. A new leader starts them again.
type engineOutages struct {
	since map[string]time.Time // by node ID
}

// advance returns the nodes whose grace period is over, and when the next one ends.
//
// No grace period runs while most engines are down. The cause is then a common one, such as an upgrade, and the other
// nodes could not take the load. Engines that were lost earlier don't count, because they didn't fail at the same time.
func (o *engineOutages) advance(nodes iter.Seq2[*api.Node, api.Resources], now time.Time) (due []string,
	next time.Time) {
	down, up := map[string][]string{}, map[string]int{} // by driver
	for n := range nodes {
		if n.Status == api.NodeDown || n.EngineLost() {
			continue
		}
		for name, d := range n.Drivers {
			switch {
			case d.Fault.Outage():
				down[name] = append(down[name], n.ID)
			case d.Healthy:
				up[name]++
			}
		}
	}
	before := o.since
	o.since = map[string]time.Time{}
	for name, ids := range down {
		if len(ids) > up[name] {
			continue
		}
		for _, id := range ids {
			o.since[id] = api.Earliest(before[id], now)
			if end := o.since[id].Add(engineGrace); end.After(now) {
				next = api.Earliest(next, end)
			} else {
				due = append(due, id)
			}
		}
	}
	slices.Sort(due)
	return due, next
}
