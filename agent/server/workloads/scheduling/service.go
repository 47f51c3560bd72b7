// Package scheduling runs the scheduler: in the leader's loop, which commits its plans, and for requests that only ask
// what it would do.
package scheduling

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/sysmem"
	"cube/internal/model"
	"cube/scheduler"
)

// Service gives the scheduler its options, and limits how often requests run it. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	dispatcher *dispatcher.Service

	limiter   *limiter
	admission *admission

	plans, planTime, placements, rejections atomic.Uint64
}

// New returns the service.
func New(r *replica.Replica, dispatcher *dispatcher.Service) *Service {
	return &Service{replica: r, dispatcher: dispatcher, limiter: newLimiter(runtime.GOMAXPROCS(0), sysmem.Limit()),
		admission: newAdmission(r.Snapshot)}
}

// Lead turns evaluations into plans, and commits them.
func (s *Service) Lead(l *replica.Leadership) {
	commit := func(p *model.Plan) func() (fsm.Result, error) {
		return s.replica.Begin(&fsm.CommitPlan{Plan: p}, replica.LoopOrigin("schedule")).Wait
	}
	planner := &Loop{State: s.replica.LoopState("schedule"), Begin: commit, Options: s.leaderOptions(l),
		RecordMetrics: s.planned}
	l.Go(planner.Run)
}

// Options returns the scheduler's options for this moment. loads is indexed by node ID, and may be nil.
func (s *Service) Options(loads map[string]api.NodeLoad) scheduler.Options {
	return s.optionsAt(s.replica.Now(), loads)
}

// leaderOptions returns a function that builds the scheduler's options with the nodes' current load.
func (s *Service) leaderOptions(l *replica.Leadership) func(now time.Time) scheduler.Options {
	return func(now time.Time) scheduler.Options {
		return s.optionsAt(now.UnixNano(), s.dispatcher.Directory(l).Loads(time.Now()))
	}
}

func (s *Service) optionsAt(now int64, loads map[string]api.NodeLoad) scheduler.Options {
	policy := s.replica.Snapshot().Settings().Scheduling
	return scheduler.Options{Algorithm: policy.Algorithm(), Preempt: policy.Preempt, Now: now,
		Load: func(node string) (api.NodeLoad, bool) {
			load, ok := loads[node]
			return load, ok
		}}
}

// AcquireCPU waits until a request may do expensive work, such as parsing. It returns CodeBusy if too many are waiting.
func (s *Service) AcquireCPU(ctx context.Context) (release func(), err error) {
	return s.limiter.acquire(ctx)
}

// Stats counts the work of the leader's loop since the server started.
type Stats struct {
	Plans, Placements, Rejections uint64
	PlanTime                      time.Duration
}

// Stats returns the current counts.
func (s *Service) Stats() Stats {
	return Stats{s.plans.Load(), s.placements.Load(), s.rejections.Load(), time.Duration(s.planTime.Load())}
}

func (s *Service) planned(took time.Duration, placed, rejected int) {
	s.plans.Add(1)
	s.planTime.Add(uint64(took))
	s.placements.Add(uint64(placed))
	s.rejections.Add(uint64(rejected))
}

// OnLeader calls the given function with the same inputs that the scheduler uses: the leader's state and the current
// node loads. The result has the same consistency as a linearizable read.
func OnLeader[T any](ctx context.Context, s *Service,
	compute func(*fsm.Snapshot, scheduler.Options) (T, error)) (v T, err error) {
	t, err := s.replica.CurrentLeadership()
	if err != nil {
		return v, err
	}
	v, err = OnServer(ctx, s, s.dispatcher.Directory(t).Loads(time.Now()), compute)
	if err != nil {
		return v, err
	}
	return v, s.replica.VerifyLeadership(ctx, t)
}

// OnServer calls the given function with this server's local state. Simulations are CPU-intensive, so they count toward
// the same concurrency limit as parsing.
func OnServer[T any](ctx context.Context, s *Service, loads map[string]api.NodeLoad,
	compute func(*fsm.Snapshot, scheduler.Options) (T, error)) (v T, err error) {
	release, err := s.limiter.acquire(ctx)
	if err != nil {
		return v, err
	}
	defer release()
	return compute(s.replica.Snapshot(), s.Options(loads))
}
