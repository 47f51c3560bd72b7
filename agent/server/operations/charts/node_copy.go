package charts

import (
	"cmp"
	"context"
	"sync"
	"time"

	"cube/internal/lib/signal"
	"cube/internal/protocol/history"
	"cube/internal/protocol/rpc"
)

const (
	// maxCopiedNodes is the largest cluster in which servers keep copies. In a larger one, charts cost the servers
	// nothing until somebody looks.
	maxCopiedNodes  = 32
	maxCopiedSeries = 1000 // for all nodes together
	copyInterval    = 2 * history.Interval
	maxCatchUp      = 5 * time.Minute // keeps the answer of a node with all its series within the size limit
)

// nodeCopy is what this server has seen of a node's history since the server started.
type nodeCopy struct {
	history.Store
	at     time.Time // of the latest update
	server int       // the index of the server that probably has the node's session
}

// CopyHistory keeps the copies current until ctx is done. Followers run it too, because the leader's machine may be the
// one that dies.
func (s *Service) CopyHistory(ctx context.Context) error {
	for signal.Pause(ctx, copyInterval) {
		copies := map[string]*nodeCopy{}
		for n := range s.replica.Snapshot().Nodes() {
			if len(copies) == maxCopiedNodes {
				clear(copies)
				break
			}
			previous := *s.copies.Load()
			copies[n.ID] = cmp.Or(previous[n.ID], &nodeCopy{})
		}
		s.copies.Store(&copies)
		var group sync.WaitGroup
		for id, c := range copies {
			group.Go(func() { s.update(ctx, id, c, maxCopiedSeries/len(copies)) })
		}
		group.Wait()
	}
	return nil
}

// update tries each server in turn, because only the leader knows where a node is connected.
func (s *Service) update(ctx context.Context, node string, c *nodeCopy, limit int) {
	servers := s.replica.Servers()
	q := rpc.HistoryQuery{AllJobs: true, Last: min(time.Since(c.at), maxCatchUp) + 3*history.Interval}
	for range servers {
		server := servers[c.server%len(servers)]
		if w, ok := s.dispatcher.WorkerVia(string(server.ID), node); ok {
			if h, err := s.ask(ctx, w, q); err == nil {
				c.Add(s.replica.Time().Unix(), h.Series, limit)
				c.at = time.Now()
				return
			}
		}
		c.server++
	}
}
