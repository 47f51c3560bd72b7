package metering

import (
	"context"
	"maps"
	"sync"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	// minSample is the minimum sampling interval. The kernel's counters are too coarse for anything shorter. The first
	// request for an instance's usage blocks for this long.
	minSample = 200 * time.Millisecond
	// maxSample is the maximum time between two samples. Older samples no longer reflect current usage. It is longer
	// than the autoscaler's interval, so that the autoscaler gets averages instead of instantaneous values.
	maxSample = 20 * time.Second
	// maxSampling limits the number of concurrent stats requests to avoid overloading the container engine.
	maxSampling = 8
)

// meter measures instance resource usage on demand. CPU usage is computed from the difference between two samples, so
// each instance's latest sample is cached for up to maxSample. The meter is idle between requests.
//
// The zero value is ready to use. Its methods are safe for concurrent use.
type meter struct {
	mu   sync.Mutex // guards last
	last map[driver.Key]sample
}

// meterTarget is an instance to measure.
type meterTarget struct {
	Driver driver.Driver
	Handle driver.Handle
}

// sample is one reading of a driver's counters.
type sample struct {
	driver.Usage
	usage *api.Usage // usage since the previous sample; nil for the first one
}

// measure returns resource usage for the given targets, omitting any that the driver cannot measure. It blocks for at
// least minSample if any target has not been sampled within the last maxSample.
func (m *meter) measure(ctx context.Context, targets []meterTarget) []model.AllocationUsage {
	if again := m.sampleStale(ctx, targets); len(again) > 0 {
		signal.Pause(ctx, minSample)
		if ctx.Err() == nil {
			m.sample(ctx, again)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.last, func(_ driver.Key, s sample) bool { return time.Since(s.At) > maxSample })
	var all []model.AllocationUsage
	for _, t := range targets {
		if s := m.last[t.Handle.Key]; s.usage != nil {
			all = append(all, model.AllocationUsage{ID: t.Handle.Key.Allocation, Usage: *s.usage})
		}
	}
	return all
}

// sampleStale samples any targets that have not been measured recently. It returns those that need a second sample.
func (m *meter) sampleStale(ctx context.Context, targets []meterTarget) (again []meterTarget) {
	var stale []meterTarget
	m.mu.Lock()
	for _, t := range targets {
		s, ok := m.last[t.Handle.Key]
		measured := ok && s.usage != nil
		if !measured || time.Since(s.At) >= minSample {
			stale = append(stale, t)
		}
	}
	m.mu.Unlock()
	m.sample(ctx, stale)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range stale {
		if s, ok := m.last[t.Handle.Key]; ok && s.usage == nil {
			again = append(again, t)
		}
	}
	return again
}

// sample takes one sample of each target.
func (m *meter) sample(ctx context.Context, targets []meterTarget) {
	for key, u := range readUsage(ctx, targets) {
		m.record(key, u)
	}
}

// readUsage reads the counters of each target, omitting any that the driver cannot measure.
func readUsage(ctx context.Context, targets []meterTarget) map[driver.Key]driver.Usage {
	out := map[driver.Key]driver.Usage{}
	var mu sync.Mutex // guards out
	var group sync.WaitGroup
	slots := make(chan struct{}, maxSampling)
	for _, t := range targets {
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			if u, err := t.Driver.Usage(ctx, t.Handle); err == nil {
				mu.Lock()
				defer mu.Unlock()
				out[t.Handle.Key] = u
			}
		})
	}
	group.Wait()
	return out
}

func (m *meter) record(k driver.Key, now driver.Usage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.last == nil {
		m.last = map[driver.Key]sample{}
	}
	before, ok := m.last[k]
	s := sample{Usage: now}
	span := now.At.Sub(before.At)
	if ok && span <= maxSample {
		if span < minSample/2 { // a concurrent request has just taken a sample
			return
		}
		s.usage = &api.Usage{
			CPU:    max(0, int64((now.CPU-before.CPU)*1000/span)), // thousandths of a core
			Memory: (now.Memory + 1<<20 - 1) >> 20,                // MiB, rounded up
			At:     now.At,
		}
	}
	m.last[k] = s
}
