package server

import (
	"context"
	"time"

	"cube/agent/server/certificates"
	"cube/agent/server/loops"
	"cube/agent/server/members"
	"cube/api"
	"cube/fsm"
	"cube/scheduler"
)

// loop is a background loop run by the leader. It runs until ctx is done or a Raft write fails.
type loop interface {
	Run(ctx context.Context) error
}

// loops returns the background loops that run while this server is the leader.
func (s *Server) loops(l *leadership) []loop {
	all := []loop{
		s.scheduling(l),
		l.notifier,
		&loops.Deployments{State: s.loopState("deployer")},
		&loops.Drains{State: s.loopState("drain")},
		&loops.VolumeMoves{State: s.loopState("volumes"), Worker: s.workerOf},
		&loops.Launches{State: s.loopState("launch")},
		&loops.Rebalances{State: s.loopState("balancer"), Auto: s.cfg.Policy.Rebalance, Quiet: &s.quietHours,
			Options: s.schedulerOptions(l)},
		l.autoscaler,
		&loops.GossipKeyRotation{State: s.loopState("gossip-key"), ClusterKey: s.clusterKey},
		&certificates.ACMELoop{State: s.loopState("acme"), Authority: s.cfg.ACME, ClusterKey: s.clusterKey,
			AwaitEdges: s.awaitEdges},
		&certificates.CustomLoop{State: s.loopState("certificates"), ClusterKey: s.clusterKey,
			ReadSecret: s.currentSecret},
		&loops.Retention{State: s.loopState("retention")},
		&loops.Liveness{State: s.loopState("liveness"), Directory: l.directory, Roster: s.roster,
			GracePeriods: s.cfg.GracePeriods},
	}
	if s.cfg.Dev { // a -dev server never has peers
		return all
	}
	return append(all, &loops.Membership{
		Node: s.node, Roster: s.roster, Self: s.cfg.ID, ClusterID: s.machine.Snapshot().ClusterID(),
		Compatible: s.compatibleMember, State: s.loopState("members"),
		Greet: func(m members.MemberState) error {
			_, err := s.greet(l.ctx, m.ID, m.RPCAddr)
			return err
		},
	})
}

// loopState gives a loop access to the replicated state. The log entries it writes are attributed to the given name.
func (s *Server) loopState(name string) loops.State {
	return loops.State{
		Machine: s.machine,
		Now:     func() time.Time { return time.Unix(0, s.proposer.clock.now()) },
		Apply: func(b fsm.Body) error {
			_, err := s.proposer.apply(b, origin{Who: "leader/" + name})
			return err
		},
		Logger: s.logger.Named(name),
	}
}

func (s *Server) scheduling(l *leadership) *loops.Scheduling {
	return &loops.Scheduling{
		State: s.loopState("schedule"),
		Begin: func(p *api.Plan) func() (fsm.Result, error) {
			return s.proposer.begin(&fsm.CommitPlan{Plan: p}, origin{Who: "leader/schedule"}).wait
		},
		Options:       s.schedulerOptions(l),
		RecordMetrics: s.metrics.planned,
	}
}

// schedulerOptions returns a function that builds the scheduler options from the server configuration and current node
// load.
func (s *Server) schedulerOptions(l *leadership) func(now time.Time) scheduler.Options {
	return func(now time.Time) scheduler.Options {
		return options(s.cfg.Policy, l.directory.Loads(time.Now()), now.UnixNano())
	}
}

func options(policy Policy, loads map[string]api.NodeLoad, now int64) scheduler.Options {
	return scheduler.Options{Algorithm: policy.Algorithm, Preempt: policy.Preempt, Now: now,
		Load: func(node string) (api.NodeLoad, bool) {
			load, ok := loads[node]
			return load, ok
		}}
}
