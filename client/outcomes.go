package client

import (
	"context"

	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// Outcomes tells what the visitors of the node's edge get. See outcome.Recorder.
type Outcomes interface {
	FailingRoutes(ctx context.Context, wait bool) ([]rpc.FailingRoute, error)
	RequestSamples(ctx context.Context, service string) ([]model.RequestSample, error)
}

// reportRoutes repeats the list of failing routes for as long as it has entries, and then sends it once more. So a lost
// report or a new leader needs no special care, and an edge whose routes work sends nothing.
func (s *session) reportRoutes(ctx context.Context) error {
	reported := false // the servers may still list failing routes
	for {
		list, err := s.c.cfg.Outcomes.FailingRoutes(ctx, !reported)
		reportDue := reported || len(list) > 0
		if err == nil && reportDue {
			call, cancel := context.WithTimeout(ctx, rpc.RouteReportInterval)
			_, err := s.conn.ReportRoutes(call, &rpc.RouteReport{Node: s.c.id, Failing: list})
			cancel()
			reported = err != nil || len(list) > 0
		}
		if !signal.Pause(ctx, rpc.RouteReportInterval) {
			return ctx.Err()
		}
	}
}

// RequestSamples implements rpc.Worker.
func (c *Client) RequestSamples(ctx context.Context, service string) ([]model.RequestSample, error) {
	if c.cfg.Outcomes == nil {
		return nil, nil
	}
	return c.cfg.Outcomes.RequestSamples(ctx, service)
}
