package routing

import (
	"context"
	"time"

	"cube/internal/protocol/rpc"
)

// Estimates of the CPU time spent on a node's requests. Measuring the actual time would penalize nodes whenever the
// server's machine stalls.
const (
	costPerCall = 20 * time.Microsecond
	costPerName = 200 * time.Nanosecond // per name in a subscription
	costPerView = 2 * time.Microsecond  // per name resolved
	costPerRow  = time.Microsecond      // per allocation read from the state
	costPerRank = 20 * time.Nanosecond  // per endpoint considered for a subset
	costPerPort = 300 * time.Nanosecond // per endpoint port in a response

	costPerEdgeCall    = 500 * time.Microsecond // may cause a session report to the leader
	costPerRoute       = 2 * time.Microsecond
	costPerCertificate = 10 * time.Microsecond
)

const (
	// maxAnswerCost is the cost at which a response is truncated. It limits how long other nodes wait for the cache,
	// and keeps a response below 20 MB. The node gets the remaining services with its next call.
	maxAnswerCost = 20 * time.Millisecond
	// restFactor limits each node to a tenth of a core, regardless of what it requests.
	restFactor = 10
	// restAllowance is how much delay a node can accumulate before it is throttled, so that ordinary requests never
	// wait.
	restAllowance = 100 * time.Millisecond
)

// charge throttles the node in proportion to the work that it has caused.
func (f *follower) charge(cost time.Duration) {
	if now := time.Now(); f.restUntil.Before(now) {
		f.restUntil = now
	}
	f.restUntil = f.restUntil.Add(restFactor * cost)
}

// throttledUntil returns the time at which the node is no longer throttled.
func (f *follower) throttledUntil() time.Time { return f.restUntil.Add(-restAllowance) }

// AdmitEdge waits until the node is no longer throttled, and then charges the node for the extra work of an edge's
// call.
func (c *Call) AdmitEdge(ctx context.Context) error {
	return c.inTurn(ctx, c.follower.throttledUntil, func() { c.follower.charge(costPerEdgeCall) })
}

// ChargeEdgeData charges the node for the ingress and the certificates in an update.
func (c *Call) ChargeEdgeData(u *rpc.RoutingUpdate) {
	c.cache.mu.Lock()
	defer c.cache.mu.Unlock()
	if u.Ingress != nil {
		c.follower.charge(time.Duration(len(u.Ingress.Routes)+len(u.Ingress.Ports)) * costPerRoute)
	}
	if u.Certificates != nil {
		c.follower.charge(time.Duration(len(u.Certificates.Certificates)) * costPerCertificate)
	}
}
