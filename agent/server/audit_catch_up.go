package server

import (
	"context"
	"time"

	"cube/api"
	"cube/fsm"
)

const (
	// auditFetchPatience is how long a leader waits for unreachable servers that may have the audit entries it is
	// missing. The leader rejects exec and snapshot requests in the meantime.
	auditFetchPatience = time.Minute
	auditFetchBytes    = 2 << 20
)

// fetchAuditLines copies entries from another server's files. This is necessary after this server has caught up from a
// snapshot. If no server has the next entry, fetchAuditLines skips to the oldest entry that still exists.
func (s *Server) fetchAuditLines(ctx context.Context, written uint64, tail fsm.AuditTail, impatient bool) error {
	after := max(written, s.audit.layout.Oldest(tail.Head.Seq)-1)
	oldest, allAnswered := tail, s.inConfiguration(s.cfg.ID)
	for _, peer := range s.node.Servers() {
		if string(peer.ID) == s.cfg.ID || oldest.Start() <= after {
			continue
		}
		call, cancel := context.WithTimeout(ctx, peerCallTimeout)
		lines, err := s.peer(string(peer.ID)).AuditLines(call, &after)
		cancel()
		allAnswered = allAnswered && err == nil
		if err != nil || len(*lines) == 0 {
			continue
		}
		last, ok := api.ParseAuditLine((*lines)[len(*lines)-1])
		found := fsm.AuditTail{Head: last.Head(), Lines: *lines}
		if ok && found.Start() >= after && found.Start() < oldest.Start() {
			oldest = found
		}
	}
	if oldest.Start() > after {
		if ctx.Err() != nil || !allAnswered && !impatient {
			return errAuditBehind
		}
		s.logger.Error("failed to fetch missing audit entries", "first", after+1, "last", oldest.Start())
	}
	_, err := s.audit.write(oldest, true)
	return err
}

// AuditLines implements api.AccessPeer.
func (s *Server) AuditLines(_ context.Context, after *uint64) (*[]string, error) {
	lines, err := s.audit.layout.LinesAfter(*after, auditFetchBytes)
	return &lines, err
}
