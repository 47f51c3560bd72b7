package edge

import (
	"context"
	"fmt"

	"cube/internal/protocol/rpc"
)

// TakeTraffic returns what the routes have served since the previous call. It returns nil if the node is not an edge,
// or if the process doesn't answer, which leaves a gap in the charts.
func (s *Supervisor) TakeTraffic(ctx context.Context) (traffic []rpc.Series) {
	if subscription, _ := s.Subscription(); subscription == nil || !subscription.Edge {
		return nil
	}
	if call(ctx, s.cfg.Dir, request{Method: methodTraffic}, &traffic) != nil {
		return nil
	}
	return traffic
}

func (p *process) takeTraffic() []rpc.Series {
	if p.web == nil {
		return nil
	}
	return p.web.TakeTraffic()
}

// Paths implements client.Config.Paths.
func (s *Supervisor) Paths(ctx context.Context, job string) (*rpc.Paths, error) {
	var paths rpc.Paths
	if err := call(ctx, s.cfg.Dir, request{Method: methodPaths, Job: job}, &paths); err != nil {
		return nil, fmt.Errorf("failed to read the edge process's paths: %w", err)
	}
	return &paths, nil
}

func (p *process) paths(job string) rpc.Paths {
	if p.web == nil {
		return rpc.Paths{}
	}
	return p.web.Paths(job)
}
