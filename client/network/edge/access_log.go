package edge

import (
	"context"
	"fmt"

	"cube/internal/protocol/rpc"
)

// AccessLog implements client.Config.AccessLog.
func (s *Supervisor) AccessLog(ctx context.Context, q *rpc.AccessLogQuery) (*rpc.AccessLog, error) {
	var log rpc.AccessLog
	if err := call(ctx, s.cfg.Dir, request{Method: methodAccessLog, AccessLog: q}, &log); err != nil {
		return nil, fmt.Errorf("failed to read the edge process's access log: %w", err)
	}
	return &log, nil
}

func (p *process) accessLog(q *rpc.AccessLogQuery) (log rpc.AccessLog) {
	if p.web != nil && q != nil {
		log.Requests = p.web.AccessLog(q)
	}
	return log
}
