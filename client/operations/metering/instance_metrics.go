package metering

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/internal/lib/share"
)

const (
	// maxInstanceMetrics limits the number of slots that a node reports separately.
	maxInstanceMetrics = 1000
	// metricsLifetime is how long a measurement is reused, so that frequent scrapes can't overload the engine.
	metricsLifetime = time.Second
	// metricsTimeout is how long to wait for the drivers. It is half of Prometheus' default scrape timeout.
	metricsTimeout = 5 * time.Second
)

// SlotName identifies a slot. It stays the same when the instance in that slot is replaced. For a job that was launched
// by a periodic or parameterized job, Job is the parent's name. The zero value represents all slots beyond the
// maxInstanceMetrics limit.
type SlotName struct {
	Job, Task string
	Slot      uint32
}

// InstanceMetrics holds the combined metrics for a slot's instances on this node, including their sidecars and hooks.
// CPU and Restarts never decrease for as long as the slot has an instance on this node, unless the agent restarts.
type InstanceMetrics struct {
	SlotName
	CPU      time.Duration
	Restarts int64
	Memory   int64 // bytes in use, excluding reclaimable page cache
	Reserved api.Resources
	// Incomplete is set if a driver failed to measure a running instance. In that case, Memory is underreported, and
	// the missing CPU time is included in the next measurement.
	Incomplete bool
}

// InstanceMetrics measures all instances that have not ended. The result is sorted by name, and may be up to a second
// old. It is shared and must not be modified. InstanceMetrics is safe for concurrent use.
func (s *Service) InstanceMetrics(ctx context.Context) ([]InstanceMetrics, error) {
	t := &s.totals
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.at) < metricsLifetime {
		return t.slots, nil
	}
	// Other callers share the result, so finish the measurement even if this request is canceled.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), metricsTimeout)
	defer cancel()
	var instances []meteredInstance
	if err := s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) { instances = meteredInstances(r) }); err != nil {
		return nil, err
	}
	var targets []meterTarget
	for i := range instances {
		targets = append(targets, instances[i].targets...)
	}
	t.update(instances, readUsage(ctx, targets))
	t.at = time.Now()
	return t.slots, nil
}

// meteredInstance is a copy of the parts of an allocation that the metrics need.
type meteredInstance struct {
	id       api.ID
	name     SlotName
	restarts uint32
	reserved api.Resources
	targets  []meterTarget
}

// meteredInstances skips allocations whose job spec has not arrived, because their parent job is unknown.
func meteredInstances(r *runner.Loop) (out []meteredInstance) {
	for a := range r.Allocations() {
		job := r.Job(a)
		if task := r.Task(a); task != nil && !a.Ended() {
			out = append(out, meteredInstance{id: a.ID(),
				name:     SlotName{cmp.Or(job.Parent, a.Job()), a.Task(), a.Slot()},
				restarts: a.Status().Restarts, reserved: task.Reserved(), targets: meterTargets(r, a)})
		}
	}
	return out
}

// slotTotals aggregates per-container counters into per-slot counters. A plain sum would decrease whenever one of a
// slot's hooks or instances exits. Prometheus would treat that as a counter reset and count the remaining value twice.
type slotTotals struct {
	mu       sync.Mutex // guards all fields, and is held during a measurement
	at       time.Time
	slots    []InstanceMetrics
	cpu      map[driver.Key]time.Duration // CPU time already counted for each container
	restarts map[api.ID]uint32            // restarts already counted for each allocation
}

// update adds the usage and restarts since the previous call, and removes slots that no longer have an instance.
func (t *slotTotals) update(instances []meteredInstance, usage map[driver.Key]driver.Usage) {
	previous := map[SlotName]InstanceMetrics{}
	for _, m := range t.slots {
		previous[m.SlotName] = m
	}
	slots := map[SlotName]InstanceMetrics{}
	cpu, restarts := map[driver.Key]time.Duration{}, map[api.ID]uint32{}
	// Sort oldest first, so that new instances don't displace existing ones of their namespace at the limit.
	slices.SortStableFunc(instances, func(a, b meteredInstance) int { return cmp.Compare(a.id, b.id) })
	instances = share.Interleave(instances, func(in meteredInstance) (api.Root, int) {
		return api.RootNamespaceOf(in.name.Job), 1
	})
	for _, in := range instances {
		name := in.name
		if _, ok := slots[name]; !ok && len(slots) >= maxInstanceMetrics {
			name = SlotName{}
		}
		m, ok := slots[name]
		if !ok {
			m = InstanceMetrics{SlotName: name, CPU: previous[name].CPU, Restarts: previous[name].Restarts}
		}
		m.Reserved = m.Reserved.Add(in.reserved)
		restarts[in.id] = max(in.restarts, t.restarts[in.id])
		m.Restarts += int64(restarts[in.id] - t.restarts[in.id])
		for _, target := range in.targets {
			key := target.Handle.Key
			u, measured := usage[key]
			cpu[key] = max(u.CPU, t.cpu[key])
			m.CPU += cpu[key] - t.cpu[key]
			m.Memory += u.Memory
			m.Incomplete = m.Incomplete || !measured
		}
		slots[name] = m
	}
	t.cpu = cpu
	t.restarts = restarts
	t.slots = slices.Collect(maps.Values(slots))
	slices.SortStableFunc(t.slots, func(a, b InstanceMetrics) int {
		return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Task, b.Task), cmp.Compare(a.Slot, b.Slot))
	})
}
