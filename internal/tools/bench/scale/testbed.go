// Package scale implements the scenarios that use large numbers of simulated nodes. Each scenario starts real servers
// and a fleet of nodes, generates load through the HTTP API, and reports resource usage.
package scale

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/sessions"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/signal"
	"cube/internal/protocol/identity"
	"cube/internal/tools/bench/cluster"
	"cube/internal/tools/bench/fleet"
	"cube/internal/tools/bench/result"
)

// Config holds the configuration shared by all scenarios in this package.
type Config struct {
	Cluster     cluster.Config
	Nodes       int
	Classes     int           // number of distinct meta.class values
	Node        api.Resources // resources per node
	Concurrency int           // concurrent submissions; servers allow up to 64
	Profile     string        // output directory for profiles; empty disables profiling
	Timeout     time.Duration // maximum duration of each phase
	Progress    func(format string, args ...any)

	following *fleet.Following // set by Churn
}

// testbed is a cluster with simulated nodes.
type testbed struct {
	cfg       Config
	c         *cluster.Cluster
	fleets    []*fleet.Fleet
	leader    int          // index of the leader at the time the nodes became ready
	apiClient *rest.Client // API client for the leader
}

// startTestbed starts the servers and the fleet processes. The split argument gives the number of nodes in each fleet.
// startTestbed returns when all nodes are ready. The caller must close the testbed.
func startTestbed(ctx context.Context, cfg Config, split ...int) (_ *testbed, err error) {
	if cfg.Profile != "" {
		if err := os.MkdirAll(cfg.Profile, 0o755); err != nil {
			return nil, fmt.Errorf("failed to create the directory for profiles: %w", err)
		}
	}
	s := &testbed{cfg: cfg}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.close())
		}
	}()
	s.c, err = cluster.Start(ctx, cfg.Cluster)
	if err != nil {
		return nil, err
	}
	if err := s.findLeader(ctx); err != nil {
		return nil, err
	}
	cfg.Progress("%d servers are running; the leader is %s", s.c.Size(), s.apiClient.Address())
	first := 0
	for i, n := range split {
		invitation, err := s.invite(ctx, n)
		if err != nil {
			return nil, err
		}
		f, err := fleet.Start(fleet.Config{Invitation: invitation, Servers: s.c.RPC(), Nodes: n, First: first,
			Classes: cfg.Classes, Node: cfg.Node, Following: cfg.following},
			filepath.Join(s.c.Dir(), fmt.Sprintf("fleet%d.log", i+1)))
		if err != nil {
			return nil, err
		}
		s.fleets, first = append(s.fleets, f), first+n
	}
	began := time.Now()
	if err := s.awaitNodes(ctx, first); err != nil {
		return nil, err
	}
	cfg.Progress("%d nodes are ready after %.1f s", first, time.Since(began).Seconds())
	if err := s.awaitPeers(ctx); err != nil {
		return nil, err
	}
	cfg.Progress("all nodes know each other")
	if err := s.findLeader(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// findLeader determines the leader.
func (s *testbed) findLeader(ctx context.Context) error {
	if err := s.c.AwaitLeader(ctx); err != nil {
		return err
	}
	leader, ok := s.c.Leader(ctx)
	if !ok {
		return fmt.Errorf("the cluster lost its leader: run the scenario again")
	}
	s.leader, s.apiClient = leader, s.c.API(leader)
	return nil
}

// awaitNodes waits until the given number of nodes are ready.
func (s *testbed) awaitNodes(ctx context.Context, want int) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	ended := s.cancelOnFleetExit(cancel)
	defer ended()
	// Poll on a timer, because the node list is too large to refetch each time a node joins.
	tick := time.NewTicker(max(250*time.Millisecond, time.Duration(want)*time.Millisecond/2))
	defer tick.Stop()
	q, ready := api.Query{Wait: time.Second}, 0
	for {
		nodes, meta, err := s.apiClient.ListNodes(ctx, q)
		if err == nil {
			q.Index, ready = meta.Index, 0
			for _, n := range nodes {
				if n.Status == api.NodeReady {
					ready++
				}
			}
			if ready == want {
				return nil
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.Join(s.fleetsErr(),
				fmt.Errorf("%d of %d nodes are ready: %w", ready, want, errors.Join(ctx.Err(), err)))
		}
	}
}

// awaitPeers waits until all nodes have the same list of tunnel peers. After a mass start, hundreds of megabytes of
// lists are still on their way, which would count as the scenario's time and as the nodes' memory.
func (s *testbed) awaitPeers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	for ctx.Err() == nil {
		all := map[string]bool{}
		for _, f := range s.fleets {
			versions, err := f.PeerVersions()
			if err != nil {
				return err
			}
			maps.Copy(all, versions)
		}
		if len(all) <= 1 && !all[""] {
			return nil
		}
		signal.Pause(ctx, 100*time.Millisecond)
	}
	return fmt.Errorf("the nodes still have different lists of peers: %w", ctx.Err())
}

// awaitOffload waits until the leader of a large cluster has redirected its nodes to the followers. This happens once,
// shortly after the nodes join, and the TLS handshakes would otherwise distort the measurement.
func (s *testbed) awaitOffload(ctx context.Context) error {
	if s.c.Size() == 1 || s.cfg.Nodes < sessions.OffloadThreshold {
		return nil
	}
	for {
		attempt, cancel := context.WithTimeout(ctx, 10*time.Second)
		_, err := s.awaitSessions(attempt, s.leader)
		cancel()
		if !errors.Is(attempt.Err(), context.DeadlineExceeded) || ctx.Err() != nil {
			return err
		}
		s.cfg.Progress("waiting for the leader to pass its nodes to the followers")
		if err := s.findLeader(ctx); err != nil { // A former leader keeps its nodes.
			return err
		}
	}
}

// cancelOnFleetExit calls cancel if a fleet exits. Call the returned function to stop watching.
func (s *testbed) cancelOnFleetExit(cancel func()) (end func()) {
	ctx, stop := context.WithCancel(context.Background())
	var g errgroup.Group
	for _, f := range s.fleets {
		g.Go(func() error {
			select {
			case <-f.Exited():
				cancel()
			case <-ctx.Done():
			}
			return nil
		})
	}
	return func() {
		stop()
		_ = g.Wait() // the goroutines never return an error
	}
}

// fleetsErr returns the exit error if any fleet has exited, or nil if all are still running.
func (s *testbed) fleetsErr() error {
	for _, f := range s.fleets {
		select {
		case <-f.Exited():
			return f.Err()
		default:
		}
	}
	return nil
}

// withTimeout runs f with a context that is canceled after cfg.Timeout, or if a fleet exits.
func (s *testbed) withTimeout(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	end := s.cancelOnFleetExit(cancel)
	defer end()
	if err := f(ctx); err != nil {
		return errors.Join(s.fleetsErr(), err)
	}
	return nil
}

// withProfiling runs f. If profiling is enabled, it also profiles the leader, one follower and the first fleet. The
// servers are profiled for the given number of seconds.
func (s *testbed) withProfiling(ctx context.Context, r *result.Result, seconds int, f func() error) error {
	if s.cfg.Profile == "" {
		return f()
	}
	r.Note("Profiling was enabled, which adds a few percent of overhead")
	var g errgroup.Group
	of := map[string]int{"leader": s.leader}
	if s.c.Size() > 1 {
		of["follower"] = (s.leader + 1) % s.c.Size()
	}
	for name, i := range of {
		g.Go(func() error { return s.c.Profile(ctx, i, time.Duration(seconds)*time.Second, s.cfg.Profile, name) })
	}
	if err := s.fleets[0].StartProfile(filepath.Join(s.cfg.Profile, "fleet.cpu")); err != nil {
		return errors.Join(err, g.Wait())
	}
	err := f()
	return errors.Join(err, s.fleets[0].StopProfile(filepath.Join(s.cfg.Profile, "fleet.heap")), g.Wait())
}

// close stops everything, starting with the nodes.
func (s *testbed) close() error {
	var errs []error
	for _, f := range s.fleets {
		errs = append(errs, f.Kill())
	}
	if s.c != nil {
		errs = append(errs, s.c.Stop())
	}
	return errors.Join(errs...)
}

// invite creates an invitation for the given number of nodes. It retries if the leader changes.
func (s *testbed) invite(ctx context.Context, nodes int) (_ identity.Invitation, err error) {
	for range 10 {
		var created *api.NewNodeInvitation
		created, err = s.apiClient.InviteMachines(ctx, api.NodeInvitationRequest{Count: nodes}, api.WriteMeta{})
		if err == nil {
			return identity.ParseInvitation(created.Invitation)
		}
	}
	return identity.Invitation{}, err
}
