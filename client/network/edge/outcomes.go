package edge

import (
	"context"
	"net"

	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// outcomes wraps the lists in a struct, for the same reason as requestTotals.
type outcomes struct {
	Failing []rpc.FailingRoute    `json:",omitempty"`
	Samples []model.RequestSample `json:",omitempty"`
}

// FailingRoutes implements client.Outcomes. It fails or returns nothing when the process ends.
func (s *Supervisor) FailingRoutes(ctx context.Context, wait bool) ([]rpc.FailingRoute, error) {
	var out outcomes
	err := s.await(ctx, request{Method: methodFailing, Wait: wait}, &out)
	return out.Failing, err
}

// RequestSamples implements client.Outcomes.
func (s *Supervisor) RequestSamples(ctx context.Context, service string) ([]model.RequestSample, error) {
	var out outcomes
	err := call(ctx, s.cfg.Dir, request{Method: methodSamples, Service: service}, &out)
	return out.Samples, err
}

// outcomes answers both methods. The only error is that nobody waits for the answer any longer.
func (p *process) outcomes(conn net.Conn, r *request) (out outcomes) {
	if r.Method == methodFailing {
		out.Failing, _ = p.table.Outcomes.FailingRoutes(p.whileConnected(conn), r.Wait)
	} else {
		out.Samples, _ = p.table.Outcomes.RequestSamples(p.accepting, r.Service)
	}
	return out
}
