package scale

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cube/api"
	"cube/internal/tools/bench/load"
	"cube/internal/tools/bench/result"
)

// NodeLoss kills a subset of the nodes simultaneously.
type NodeLoss struct {
	Steady
	Lost int // number of nodes to kill
}

// Run kills one fleet process and measures how quickly its instances are replaced.
func (l NodeLoss) Run(ctx context.Context, cfg Config) (_ *result.Result, err error) {
	if l.Lost <= 0 || l.Lost*2 > cfg.Nodes {
		return nil, fmt.Errorf("cannot lose %d of %d nodes: if more than half of the nodes fail at the same time, the servers wait before they replace instances", l.Lost, cfg.Nodes)
	}
	s, err := l.start(ctx, cfg, cfg.Nodes-l.Lost, l.Lost)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	r := result.New("nodeloss")
	l.recordParameters(r, cfg)
	r.Set("lost", l.Lost)
	addSimulationNotes(r)
	r.Note("Without gossip, servers only notice that a session has ended. A node is declared down when disconnect_after (30 s) has passed since then")
	chat := newChat()
	defer chat.Close()
	if err := chat.subscribe(ctx, s.apiClient); err != nil {
		return nil, err
	}
	victims := s.fleets[1]
	st, err := victims.Stats()
	if err != nil {
		return nil, err
	}
	s.fleets = s.fleets[:1] // measure only the surviving nodes
	before, err := s.takeSample(ctx)
	if err != nil {
		return nil, errors.Join(err, victims.Kill())
	}
	gone := time.Now()
	if err := victims.Kill(); err != nil {
		return nil, err
	}
	s.cfg.Progress("killed %d nodes with %d instances", l.Lost, st.Running)
	var first, last, back time.Time
	err = s.withProfiling(ctx, r, 45, func() error {
		return s.withTimeout(ctx, func(ctx context.Context) (err error) {
			first, last, err = s.awaitDown(ctx, l.Lost)
			if err != nil {
				return err
			}
			s.cfg.Progress("all killed nodes are marked as down")
			if err := load.NewTracker(l.jobs(cfg.Classes)).AwaitRunning(ctx, s.apiClient); err != nil {
				return err
			}
			back = time.Now()
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	after, err := s.takeSample(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := s.verifyRunning(l.Instances); err != nil {
		return nil, err
	}
	err = s.withTimeout(ctx, func(ctx context.Context) error { return chat.awaitNodesDown(ctx, l.Lost) })
	if err != nil {
		return nil, err
	}
	r.Add("messages until the webhook has heard of every node", float64(chat.messages.Load()), "")
	r.Add("instances lost", float64(st.Running), "")
	r.Add("kill to first node declared down", first.Sub(gone).Seconds(), "s")
	r.Add("time until the last node is declared down", last.Sub(gone).Seconds(), "s")
	r.Add("first node declared down to all instances replaced", back.Sub(first).Seconds(), "s")
	r.Add("replacement time after the last node is declared down", back.Sub(last).Seconds(), "s")
	r.Add("time until all instances are replaced", back.Sub(gone).Seconds(), "s")
	return r, s.reportUsage(ctx, r, before, after, l.Instances)
}

// awaitDown waits until the given number of nodes are marked down. It returns the times at which the first and last
// down nodes were observed.
func (s *testbed) awaitDown(ctx context.Context, want int) (first, last time.Time, err error) {
	q := api.Query{Wait: time.Minute}
	tick := time.NewTicker(load.PollInterval)
	defer tick.Stop()
	for {
		nodes, meta, err := s.apiClient.ListNodes(ctx, q)
		if err == nil {
			q.Index, last = meta.Index, time.Now()
			down := 0
			for _, n := range nodes {
				if n.Status == api.NodeDown {
					down++
				}
			}
			if down > 0 && first.IsZero() {
				first = last
			}
			if down >= want {
				return first, last, nil
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return first, last,
				fmt.Errorf("failed waiting for %d nodes to be declared down: %w", want, errors.Join(ctx.Err(), err))
		}
	}
}
