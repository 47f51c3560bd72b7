package edge

import (
	"context"

	"cube/internal/lib/rpc"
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
