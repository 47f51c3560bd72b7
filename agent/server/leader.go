package server

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/loops"
	"cube/agent/server/notify"
	"cube/agent/server/sessions"
	"cube/fsm"
	"cube/internal/signal"
)

// leadRetry is the delay before a leader restarts its loops after one of them has failed.
const leadRetry = 250 * time.Millisecond

// leadership holds the leader's non-replicated state. It is created once a newly elected server has caught up with the
// log, and discarded when the server steps down.
type leadership struct {
	ctx context.Context // canceled when leadership is lost
	// restart resets the leader's state and restarts its loops without an election.
	restart   func()
	directory *sessions.Directory
	reports   *batcher[[]fsm.NodeReport, commitResult]
	waiting   waitingMachines
	backups   atomic.Pointer[backupSet]
	notifier  *notify.Notifier
	since     time.Time

	autoscaler *loops.Autoscaler
}

// currentLeadership returns the leader's state, or a CodeNotLeader error if this server isn't the leader.
func (s *Server) currentLeadership() (*leadership, error) {
	if l := s.leadership.Load(); l != nil {
		return l, nil
	}
	return nil, notLeader()
}

// serveLeadership starts the leader loops when this server gains leadership and stops them when it steps down. It waits
// for the previous term's goroutines to exit before starting new ones, and returns when ctx is done.
func (s *Server) serveLeadership(ctx context.Context) error {
	isLeader := false
	for {
		for !isLeader {
			select {
			case isLeader = <-s.node.Leadership():
			case <-ctx.Done():
				return nil
			}
		}
		term, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		go func() {
			defer close(done)
			s.leaderRetryLoop(term)
		}()
		select {
		case isLeader = <-s.node.Leadership():
		case <-ctx.Done():
		}
		cancel()
		<-done
		if ctx.Err() != nil {
			return nil
		}
	}
}

// leaderRetryLoop runs the leader loops until ctx is done, restarting all of them if one fails.
func (s *Server) leaderRetryLoop(ctx context.Context) {
	for ctx.Err() == nil {
		err := s.lead(ctx)
		if err == nil || ctx.Err() != nil {
			continue
		}
		if lostLeadership(err) {
			s.logger.Debug("leadership ended", "error", err)
		} else {
			s.logger.Error("leader loop failed, restarting all leader loops", "error", err, "after", leadRetry)
		}
		signal.Pause(ctx, leadRetry)
	}
}

// lead runs the leader loops until ctx is done or a loop fails. It first applies all entries committed by previous
// leaders so that reads can't miss acknowledged writes.
func (s *Server) lead(ctx context.Context) error {
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	notifier, err := s.newNotifier() // Create this first so that the loops' initial events are queued.
	if err != nil {
		return fmt.Errorf("failed to register the webhooks: %w", err)
	}
	ctx, restart := context.WithCancel(ctx)
	defer restart()
	g, ctx := errgroup.WithContext(ctx)
	l := &leadership{ctx: ctx, restart: restart, directory: sessions.NewDirectory(s.cfg.ID, time.Now()),
		reports: newCommitter(), notifier: notifier, since: time.Now()}
	l.autoscaler = &loops.Autoscaler{State: s.loopState("autoscaler"), Measure: s.measureInstances,
		ReadRequests: s.readRequestTotals}
	l.backups.Store(s.newBackupSet(l))
	g.Go(func() error { return l.reports.run(ctx, s.commitReports) })
	g.Go(func() error { return s.raiseFSMVersion(ctx) })
	for _, loop := range s.loops(l) {
		g.Go(func() error { return loop.Run(ctx) })
	}
	s.leadership.Store(l)
	g.Go(func() error { return s.runBackups(l) }) // Backups check s.leadership, so it must be set first.
	s.leader.changed.Notify()
	s.logger.Info("this server is the leader", "cluster", s.machine.Snapshot().ClusterID(), "index",
		s.machine.Snapshot().Index())
	<-ctx.Done()
	s.leadership.Store(nil)
	s.leader.changed.Notify()
	s.logger.Info("this server is no longer the leader")
	return g.Wait()
}

// catchUp waits for all committed entries to be applied, then performs any initialization that must precede other
// writes: creating the cluster ID and keys, and starting a new epoch after a recovery.
func (s *Server) catchUp(ctx context.Context) error {
	if err := s.node.Barrier(0).Error(); err != nil {
		return fmt.Errorf("failed to apply all committed log entries: %w", err)
	}
	s.proposer.clock.begin(s.machine.Snapshot().Now())
	if s.machine.Snapshot().ClusterID() == "" {
		trust, err := s.newTrust(ctx)
		if err == nil {
			_, err = s.proposer.apply(&fsm.InitCluster{ClusterID: newClusterID(), Trust: trust}, loopOrigin("lead"))
		}
		if err != nil {
			return fmt.Errorf("failed to initialize the cluster: %w", err)
		}
	}
	if s.machine.FSMVersion() == 0 {
		// Set the FSM version right away so that a new cluster never applies entries with an outdated version.
		if err := s.tryRaiseFSMVersion(context.Background()); err != nil {
			return fmt.Errorf("failed to upgrade the FSM version: %w", err)
		}
	}
	if s.node.Recovered() {
		if _, err := s.proposer.apply(&fsm.RaiseEpoch{Trust: s.trustAfterRecovery()}, loopOrigin("lead")); err != nil {
			return fmt.Errorf("failed to start a new epoch after recovery: %w", err)
		}
		s.node.ClearRecovered()
	}
	s.renewOwnCertificate()
	return nil
}

func newClusterID() string {
	b := make([]byte, 16)
	rand.Read(b) // never fails
	return hex.EncodeToString(b)
}
