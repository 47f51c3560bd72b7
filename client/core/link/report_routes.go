package link

import (
	"context"

	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// reportRoutes repeats the list of failing routes for as long as it has entries, and then sends it once more. So a lost
// report or a new leader needs no special care, and an edge whose routes work sends nothing.
func (s *session) reportRoutes(ctx context.Context) error {
	reported := false // the servers may still list failing routes
	for {
		list, err := s.cfg.Outcomes.FailingRoutes(ctx, !reported)
		reportDue := reported || len(list) > 0
		if err == nil && reportDue {
			call, cancel := context.WithTimeout(ctx, rpc.RouteReportInterval)
			_, err := s.conn.ReportRoutes(call, &rpc.RouteReport{Node: s.cfg.NodeID, Failing: list})
			cancel()
			reported = err != nil || len(list) > 0
		}
		if !signal.Pause(ctx, rpc.RouteReportInterval) {
			return ctx.Err()
		}
	}
}
