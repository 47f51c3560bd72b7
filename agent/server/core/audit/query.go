package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/peers"
	"cube/api"
	"cube/internal/lib/stall"
)

// auditVerifyTimeout is how long a server may take for one file of its log.
const auditVerifyTimeout = time.Minute

// AuditEntries implements api.AuditLog. It merges this server's copy of the log with the denied requests of all
// servers.
func (s *Service) AuditEntries(ctx context.Context, q api.AuditQuery) (*api.AuditPage, error) {
	if err := q.Check(); err != nil {
		return nil, err
	}
	q.Limit = cmp.Or(q.Limit, api.DefaultAuditLimit)
	page := &api.AuditPage{Entries: []api.AuditEntry{}}
	if q.Result != api.AuditDenied {
		tail, incomplete := s.AwaitFiles(ctx, 0)
		var err error
		page, err = s.files.layout.Search(ctx, q, tail.Head.Seq)
		if err != nil {
			return nil, fmt.Errorf("server %s: %w", s.replica.Name(), err)
		}
		if incomplete != nil {
			page.Warnings = []string{fmt.Sprintf("audit log on server %s is incomplete: %s", s.replica.Name(),
				incomplete)}
		}
	}
	wantsDenied := q.Result == "" || q.Result == api.AuditDenied
	if q.After == nil && wantsDenied {
		s.addRefusals(ctx, page, q)
	}
	return page, nil
}

func (s *Service) addRefusals(ctx context.Context, page *api.AuditPage, q api.AuditQuery) {
	ctx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	pages := askAllServers(s, func(name string, p peer) *api.AuditPage {
		refusals, err := p.Refusals(ctx, &q)
		if err != nil {
			return &api.AuditPage{Warnings: []string{
				fmt.Sprintf("failed to fetch denied requests from server %s: %s", name, err)}}
		}
		return refusals
	})
	for _, refusals := range pages {
		page.Entries = append(page.Entries, refusals.Entries...)
		page.Warnings = append(page.Warnings, refusals.Warnings...)
		page.More = page.More || refusals.More
	}
	slices.SortStableFunc(page.Entries, func(a, b api.AuditEntry) int { return a.At.Compare(b.At) })
	if extra := len(page.Entries) - q.Limit; extra > 0 {
		page.Entries = page.Entries[extra:]
		page.More = true
	}
}

// askAllServers calls ask for all servers concurrently, including this one.
func askAllServers[T any](s *Service, ask func(name string, p peer) T) []T {
	peers := s.replica.Servers()
	out := make([]T, len(peers))
	var all sync.WaitGroup
	for i, peer := range peers {
		all.Go(func() { out[i] = ask(s.replica.ServerName(string(peer.ID)), s.peer(string(peer.ID))) })
	}
	all.Wait()
	return out
}

// Refusals implements rpc.AccessPeer.
func (s *Service) Refusals(ctx context.Context, q *api.AuditQuery) (*api.AuditPage, error) {
	return s.files.refusals.Search(ctx, *q)
}

// VerifyAudit implements api.AuditLog.
func (s *Service) VerifyAudit(ctx context.Context) (*api.AuditVerification, error) {
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return nil, err
	}
	head := s.replica.Snapshot().AuditTail().Head
	copies := askAllServers(s, func(name string, p peer) api.AuditCopy {
		c, err := p.VerifyAuditCopy(ctx, &head)
		if err != nil {
			c = &api.AuditCopy{Status: api.AuditUnchecked, Problem: err.Error()}
		}
		c.Server = name
		return *c
	})
	slices.SortStableFunc(copies, func(a, b api.AuditCopy) int { return cmp.Compare(a.Server, b.Server) })
	return &api.AuditVerification{Head: head, Servers: copies}, nil
}

// VerifyAuditCopy implements rpc.AccessPeer. The head comes from the leader, so tampering is detected even if an
// attacker rewrites both this server's state and its files.
func (s *Service) VerifyAuditCopy(ctx context.Context, head *api.AuditHead) (*api.AuditCopy, error) {
	ctx, cancel := stall.WithTimeout(ctx, auditVerifyTimeout, errors.New("reading the log has stalled: check the disk"))
	defer cancel()
	var result *api.AuditCopy
	done := make(chan error, 1)
	go func() { // This goroutine is abandoned if the disk hangs.
		var err error
		result, err = s.verifyFiles(ctx, head)
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (s *Service) verifyFiles(ctx context.Context, head *api.AuditHead) (*api.AuditCopy, error) {
	tail, err := s.AwaitFiles(ctx, head.Seq)
	if err != nil {
		return nil, err
	}
	trusted := map[uint64]string{}
	for _, line := range tail.Lines {
		e, _ := api.ParseAuditLine(line)
		trusted[e.Seq] = e.Hash
	}
	trusted[head.Seq] = head.Hash
	newest := func() uint64 { return s.replica.Snapshot().AuditTail().Head.Seq }
	err = s.files.layout.Verify(ctx, tail.Head.Seq, trusted, newest)
	if err == nil {
		err = s.files.refusals.Verify(ctx)
	}
	if damage, ok := errors.AsType[*auditlog.Damage](err); ok {
		return &api.AuditCopy{Status: api.AuditDamaged, Seq: damage.Seq, Problem: damage.Error()}, nil
	}
	return &api.AuditCopy{Status: api.AuditIntact}, err
}
