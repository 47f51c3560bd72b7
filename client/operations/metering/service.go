// Package metering measures what instances use: on demand, for Prometheus, and for the charts.
package metering

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/fingerprint"
	"cube/client/core/instance"
	"cube/client/core/runner"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// Config holds what a Service needs.
type Config struct {
	Runner  *runner.Handle
	Log     hclog.Logger
	Machine fingerprint.Machine
	DataDir string
	// TakeTraffic returns what the edge has counted since the previous call. It is optional.
	TakeTraffic func(context.Context) []rpc.Series
}

// Service measures instances. It is safe for concurrent use.
type Service struct {
	cfg      Config
	meter    meter
	totals   slotTotals
	recorder recorder
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg}
}

// Feature records out-of-memory kills for the charts.
func (s *Service) Feature() *runner.Feature {
	return &runner.Feature{OutOfMemory: s.recordKill}
}

// Usage returns the resource usage, check results and hook statuses of the given allocations. Usage includes sidecars
// and hooks. Allocations with nothing to report are omitted.
func (s *Service) Usage(ctx context.Context, allocations []api.ID) ([]model.AllocationUsage, error) {
	var targets []meterTarget
	found := map[api.ID]*model.AllocationUsage{}
	err := s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
		for _, id := range allocations {
			if a := r.Allocation(id); a != nil && !a.Ended() {
				p := r.Policy(a)
				found[id] = &model.AllocationUsage{ID: id, Checks: a.CheckStatuses(p), Parts: a.HookStatuses(p)}
				targets = append(targets, meterTargets(r, a)...)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	for _, u := range s.meter.measure(ctx, targets) {
		sum := found[u.ID]
		sum.CPU += u.CPU
		sum.Memory += u.Memory
		if u.At.After(sum.At) {
			sum.At = u.At
		}
	}
	var all []model.AllocationUsage
	for _, id := range allocations {
		u := found[id]
		if u == nil {
			continue
		}
		measured := !u.At.IsZero()
		hasStatuses := len(u.Checks) > 0 || len(u.Parts) > 0
		if measured || hasStatuses {
			all = append(all, *u)
			delete(found, id) // Report an ID only once, even if it was requested twice.
		}
	}
	return all, nil
}

// meterTargets returns the allocation's running instances, including hooks.
func meterTargets(r *runner.Loop, a *instance.Allocation) (out []meterTarget) {
	d := r.Driver(a)
	if d == nil {
		return nil
	}
	if a.Stage() == instance.StageRunning {
		out = append(out, meterTarget{Driver: d, Handle: a.Instance()})
	}
	for _, h := range a.Hooks() {
		if h.Stage() == instance.StageRunning {
			out = append(out, meterTarget{Driver: d, Handle: h.Instance()})
		}
	}
	return out
}
