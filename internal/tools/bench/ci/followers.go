package ci

import (
	"context"
	"fmt"
	"time"

	"cube/internal/tools/bench/scale"
)

// checkFollowers runs a small churn benchmark in which nodes follow service names. The run itself fails if a change
// doesn't reach a node. It has enough nodes that their messages rarely merge by chance, and enough load that the
// servers count as busy.
func checkFollowers(ctx context.Context, cfg Config, metrics map[string]float64) error {
	sc := cfg.Scale
	sc.Cluster, sc.Progress = cfg.Cluster, cfg.Progress
	sc.Nodes = 600
	// The run is too short for any job to be both stopped and resubmitted, so a stall can't reorder those requests.
	c := scale.Churn{Steady: scale.Steady{Instances: 3500}, Rate: 500, Count: 10, Lifetime: 3 * time.Second,
		Duration: 3 * time.Second, Followers: scale.Followers{Names: 20, Churning: 4, Edges: 2}}
	r, err := c.Run(ctx, sc)
	if err != nil {
		return err
	}
	for _, kind := range []string{"reports", "routing updates"} {
		m, ok := r.Metric(kind + " per replaced instance")
		if ok {
			metrics[m.Name] = m.Value
		}
	}
	// These values depend on timing, so they have no baseline. The limits for latencies only catch a stall.
	// Even without batching, a node needs only slightly more than one update per change.
	for name, limit := range map[string]float64{
		"healthy instance to edges, p99":       15000,
		"healthy instance to other nodes, p99": 15000,
		"stopped job to edges, p99":            15000,
		"stopped job to other nodes, p99":      15000,
		"updates to other nodes per change":    2,
	} {
		m, _ := r.Metric(name)
		cfg.Progress("%s: %.4g", name, m.Value)
		if m.Value <= 0 || m.Value > limit {
			return fmt.Errorf("%s is %.4g, but must be above 0 and at most %g", name, m.Value, limit)
		}
	}
	return nil
}
