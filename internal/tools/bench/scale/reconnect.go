package scale

import (
	"context"
	"errors"
	"time"

	"cube/internal/tools/bench/result"
)

// Reconnect kills a follower and measures how long its nodes take to connect to the other servers. All of them start a
// TLS handshake at the same moment, which must not cause an election.
func Reconnect(ctx context.Context, cfg Config) (_ *result.Result, err error) {
	s, err := startTestbed(ctx, cfg, cfg.Nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if err := s.withTimeout(ctx, s.awaitOffload); err != nil {
		return nil, err
	}
	if err := s.findLeader(ctx); err != nil {
		return nil, err
	}
	victim := (s.leader + 1) % s.c.Size()
	before, err := s.c.Metrics(ctx, victim)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := s.c.Kill(victim); err != nil {
		return nil, err
	}
	var term float64
	err = s.withTimeout(ctx, func(ctx context.Context) (err error) {
		term, err = s.awaitSessions(ctx, victim)
		return err
	})
	r := result.New("reconnect")
	r.Set("nodes", cfg.Nodes)
	addSimulationNotes(r)
	r.Add("nodes that lost their server", before["cube_server_sessions"], "")
	r.Add("time until all nodes are connected again", time.Since(began).Seconds(), "s")
	r.Add("elections", term-before["cube_raft_term"], "")
	return r, err
}

// awaitSessions waits until all nodes are connected to servers other than except, and returns the Raft term.
func (s *testbed) awaitSessions(ctx context.Context, except int) (term float64, err error) {
	for ; err == nil; err = sleep(ctx, 100*time.Millisecond) {
		connected := 0
		for i := range s.c.Size() {
			if i == except {
				continue
			}
			m, err := s.c.Metrics(ctx, i)
			if err != nil {
				return 0, err
			}
			connected += int(m["cube_server_sessions"])
			term = max(term, m["cube_raft_term"])
		}
		if connected >= s.cfg.Nodes {
			break
		}
	}
	return term, err
}
