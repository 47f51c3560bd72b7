package certificates

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/fsm"
)

const (
	// ordersPerHour keeps a misconfiguration from exhausting the CA's rate limits. Scheduled renewals don't count.
	ordersPerHour = 20
	// reservedOrders is how many orders per hour a namespace can place even if other namespaces have used up the hourly
	// limit. The total must still stay below twice that limit.
	reservedOrders = 2
	// Previews only order while fewer than previewOrders were placed in the last hour, so the rest is for production.
	previewOrders = ordersPerHour / 2
)

// recentOrders returns a copy of the orders placed in the last hour.
func recentOrders(orders []fsm.RecentOrder, now time.Time) []fsm.RecentOrder {
	return slices.DeleteFunc(slices.Clone(orders), func(o fsm.RecentOrder) bool { return now.Sub(o.At) >= time.Hour })
}

func ordersBy(orders []fsm.RecentOrder, namespace api.Root) (n int) {
	for _, o := range orders {
		if o.Namespace == namespace {
			n++
		}
	}
	return n
}

// orderAllowedAt returns the earliest time, not before now, at which the hourly limit lets a namespace place an order.
func orderAllowedAt(orders []fsm.RecentOrder, namespace api.Root, now time.Time) time.Time {
	orders = recentOrders(orders, now)
	for overOrderLimit(orders, namespace) {
		now = orders[0].At.Add(time.Hour)
		orders = orders[1:]
	}
	return now
}

// overOrderLimit reports whether the recent orders leave none for the namespace. It may exceed the hourly limit with
// its reserved orders, until the cluster has placed twice that limit.
func overOrderLimit(recent []fsm.RecentOrder, namespace api.Root) bool {
	if len(recent) >= 2*ordersPerHour {
		return true
	}
	return len(recent) >= ordersPerHour && ordersBy(recent, namespace) >= reservedOrders
}

func (a *attempt) checkOrderLimit() error {
	now := a.now()
	at := orderAllowedAt(a.loop.account().Orders, a.namespace(), now)
	if at.After(now) && !scheduledRenewal(&a.row, now) {
		return &postponed{reason.OrderLimit.New(ordersPerHour), at}
	}
	recent := recentOrders(a.loop.account().Orders, now)
	if len(recent) >= previewOrders && api.IsPreview(api.NamespaceOf(a.job)) {
		return &postponed{reason.OrderLimit.New(previewOrders), recent[len(recent)-previewOrders].At.Add(time.Hour)}
	}
	if a.row.Current == nil {
		return a.loop.Machine.Snapshot().CheckRoomForAutomatic()
	}
	return nil
}
