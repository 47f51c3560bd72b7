package link

import (
	"context"
	"time"

	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// reportRefusals relays the results of Config.AwaitRefusals to the server until ctx is done. It doesn't repeat a report
// that fails, because an instance that still has the problem causes another one.
func (s *session) reportRefusals(ctx context.Context) error {
	for {
		pause := time.Second
		if list, err := s.cfg.AwaitRefusals(ctx); err == nil && len(list) > 0 {
			call, cancel := context.WithTimeout(ctx, callTimeout)
			answer, err := s.conn.ReportRefusals(call, &rpc.RefusalReport{Node: s.cfg.NodeID, Refusals: list})
			cancel()
			if err == nil {
				pause = answer.Spacing
			}
		}
		if !signal.Pause(ctx, pause) {
			return ctx.Err()
		}
	}
}
