package audit

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
)

// auditWriteInterval batches writes to the audit files, so that they don't compete with Raft for the disk.
const auditWriteInterval = 200 * time.Millisecond

// errAuditBehind means that the next entries for the audit files are not in this server's state.
var errAuditBehind = errors.New("the audit log is still catching up with the other servers")

// files is this server's copy of the audit log.
type files struct {
	layout   auditlog.Layout
	refusals *auditlog.Refusals

	mu     sync.Mutex // guards writer
	writer auditlog.Writer
}

func newFiles(dataDir string, noSync bool, now func() time.Time) *files {
	dir := filepath.Join(dataDir, "audit")
	entries := auditlog.EntriesLayout(dir)
	entries.Now = now
	refusals := auditlog.RefusalsLayout(dir)
	return &files{layout: entries, writer: auditlog.Writer{Layout: entries, NoSync: noSync},
		refusals: auditlog.NewRefusals(auditlog.Writer{Layout: refusals, NoSync: noSync})}
}

// write appends any entries in tail that are missing from the files, and returns the last Seq written before the call.
// Unless skip is set, it returns errAuditBehind instead of leaving a gap.
func (f *files) write(tail fsm.AuditTail, skip bool) (uint64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	written, err := f.writer.Head()
	switch {
	case err != nil:
		return 0, err
	case written.Seq < tail.Start() && !skip:
		return written.Seq, errAuditBehind
	}
	return written.Seq, f.writer.Append(tail.Lines, tail.Head)
}

// WriteFiles copies new audit entries from the state to the files until ctx is done. Errors don't stop the server.
func (s *Service) WriteFiles(ctx context.Context) error {
	failing, progressAt := false, time.Now()
	for {
		changed := s.replica.Watch(fsm.WatchKey{Table: fsm.TableAudit})
		tail := s.replica.Snapshot().AuditTail()
		written, err := s.files.write(tail, false)
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, errAuditBehind) {
			waitedTooLong := s.replica.Leadership() != nil && time.Since(progressAt) > auditFetchTimeout
			err = s.fetchAuditLines(ctx, written, tail, waitedTooLong)
			if err == nil {
				continue
			}
		}
		writeFailed := err != nil && !errors.Is(err, errAuditBehind)
		if writeFailed && !failing {
			s.logger.Error("failed to write the audit log: exec, secret reads and snapshots will be refused",
				"error", err)
			failing = true
		}
		if err == nil {
			signal.Wait(ctx, changed, time.Time{})
			failing, progressAt = false, time.Now()
		}
		signal.Pause(ctx, auditWriteInterval)
	}
}

// WriteRefusals writes the denied requests to disk until ctx is done.
func (s *Service) WriteRefusals(ctx context.Context) error {
	s.files.refusals.Run(ctx, func(err error) {
		s.logger.Error("failed to write denied requests to the audit log", "error", err)
	})
	return nil
}

const (
	// auditFetchTimeout is how long a leader waits for unreachable servers that may have the audit entries it is
	// missing. The leader rejects exec and snapshot requests in the meantime.
	auditFetchTimeout = time.Minute
	auditFetchBytes   = 2 << 20
)

// fetchAuditLines copies entries from another server's files. This is necessary after this server has caught up from a
// snapshot. If no server has the next entry, fetchAuditLines skips to the oldest entry that still exists.
func (s *Service) fetchAuditLines(ctx context.Context, written uint64, tail fsm.AuditTail, waitedTooLong bool) error {
	after := max(written, s.files.layout.Oldest(tail.Head.Seq)-1)
	oldest, allAnswered := tail, s.replica.InConfiguration(s.replica.ID())
	for _, peer := range s.replica.Servers() {
		if string(peer.ID) == s.replica.ID() || oldest.Start() <= after {
			continue
		}
		call, cancel := context.WithTimeout(ctx, auditFetchTimeout) // A dead server's session ends sooner.
		lines, err := s.peers.Peer(string(peer.ID)).AuditLines(call, &after)
		cancel()
		allAnswered = allAnswered && err == nil
		if err != nil || len(*lines) == 0 {
			continue
		}
		last, ok := api.ParseAuditLine((*lines)[len(*lines)-1])
		if !ok {
			continue
		}
		found := fsm.AuditTail{Head: last.Head(), Lines: *lines}
		if found.Start() >= after && found.Start() < oldest.Start() {
			oldest = found
		}
	}
	if oldest.Start() > after {
		maySkip := allAnswered || waitedTooLong
		if ctx.Err() != nil || !maySkip {
			return errAuditBehind
		}
		s.logger.Error("failed to fetch missing audit entries", "first", after+1, "last", oldest.Start())
	}
	_, err := s.files.write(oldest, true)
	return err
}

// AuditLines implements rpc.AccessPeer.
func (s *Service) AuditLines(_ context.Context, after *uint64) (*[]string, error) {
	lines, err := s.files.layout.LinesAfter(*after, auditFetchBytes)
	return &lines, err
}
