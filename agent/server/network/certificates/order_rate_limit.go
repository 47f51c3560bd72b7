package certificates

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/fsm"
)

const (
	// ordersPerHour keeps a misconfiguration from exhausting the CA's rate limits: Let's Encrypt allows 300 orders in
	// three hours. It lets 50 hosts through even if each needs a second order, with another type of challenge.
	ordersPerHour = 100
	// reservedOrders is how many orders per hour a namespace can place even if other namespaces have used up the hourly
	// limit. The total must still stay below maxOrdersPerHour.
	reservedOrders   = 2
	maxOrdersPerHour = ordersPerHour + 10*reservedOrders
	// Previews only order while fewer than previewOrders were placed in the last hour, so the rest is for production.
	// It is low because Let's Encrypt also allows only 50 new certificates a week for one domain.
	previewOrders = 10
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
// its reserved orders, until the cluster has placed maxOrdersPerHour.
func overOrderLimit(recent []fsm.RecentOrder, namespace api.Root) bool {
	if len(recent) >= maxOrdersPerHour {
		return true
	}
	return len(recent) >= ordersPerHour && ordersBy(recent, namespace) >= reservedOrders
}

// isUrgent reports whether the host's next order is a scheduled renewal, or replaces a certificate that has expired.
// Such an order goes first. The hourly limit neither delays nor counts it.
func isUrgent(row *fsm.ACMEHost, now time.Time) bool {
	expired := row.Current != nil && !hasValidCertificate(row, now)
	return expired || scheduledRenewal(row, now)
}

func (a *attempt) checkOrderLimit() error {
	now := a.now()
	if isUrgent(&a.row, now) {
		return nil
	}
	if at := orderAllowedAt(a.loop.account().Orders, a.namespace(), now); at.After(now) {
		return a.waitForLimit(ordersPerHour, at)
	}
	recent := recentOrders(a.loop.account().Orders, now)
	if len(recent) >= previewOrders && api.IsPreview(api.NamespaceOf(a.job)) {
		return a.waitForLimit(previewOrders, recent[len(recent)-previewOrders].At.Add(time.Hour))
	}
	if a.row.Current == nil {
		return a.loop.Machine.Snapshot().CheckRoomForAutomatic()
	}
	return nil
}

// waitForLimit postpones the order, but not beyond the expiry of the host's certificate.
func (a *attempt) waitForLimit(limit int, until time.Time) error {
	if a.row.Current != nil {
		until = earliest(until, a.row.Current.NotAfter)
	}
	return &postponed{reason.OrderLimit.New(limit), until}
}
