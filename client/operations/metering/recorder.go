package metering

import (
	"cmp"
	"context"
	"path/filepath"
	"sync"
	"time"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/internal/lib/signal"
	"cube/internal/protocol/history"
	"cube/internal/protocol/rpc"
)

// recorder measures the machine, its containers and its routes for the charts.
type recorder struct {
	file history.File
	last map[driver.Key]driver.Usage // only used by Service.Record

	mu      sync.Mutex
	pending map[rpc.SeriesKey]rpc.Point // the current interval
}

// recordedContainer is an instance, sidecar or hook. Each has its own series, because each has its own memory limit.
type recordedContainer struct {
	meterTarget
	key       rpc.SeriesKey
	resources api.Resources
}

// History implements rpc.Worker.
func (s *Service) History(_ context.Context, q rpc.HistoryQuery) (*rpc.History, error) {
	return s.recorder.file.Read(time.Now().Unix(), q), nil
}

// Record adds a point to each series at the end of every interval, until ctx is done.
func (s *Service) Record(ctx context.Context) {
	r := &s.recorder
	r.file.Path = filepath.Join(s.cfg.DataDir, "history.jsonl")
	r.file.Load()
	var growing []recordedContainer
	for {
		start := time.Now().Truncate(history.Interval)
		interval, cancel := context.WithTimeout(ctx, time.Until(start.Add(history.Interval)))
		r.watchPeaks(interval, growing)
		<-interval.Done()
		cancel()
		if ctx.Err() != nil {
			return
		}
		growing = s.measureInterval(ctx)
		if err := r.file.Append(start.Unix(), r.take(start.Unix())); err != nil {
			s.cfg.Log.Debug("failed to save the history for charts", "error", err) // diskpressure warns about the disk
		}
	}
}

// watchPeaks reads the containers' memory every second, so that a chart shows how far it got before a kill.
func (r *recorder) watchPeaks(ctx context.Context, containers []recordedContainer) {
	for len(containers) > 0 && signal.Pause(ctx, time.Second) {
		usage := readContainers(ctx, containers)
		for _, c := range containers {
			if u, ok := usage[c.Handle.Key]; ok {
				r.add(c.key, c.peak(u))
			}
		}
	}
}

// measureInterval adds the final measurements of an interval. It returns the containers that are new, or whose memory
// has grown by a fiftieth of its limit.
func (s *Service) measureInterval(ctx context.Context) (growing []recordedContainer) {
	r := &s.recorder
	if load, err := s.cfg.Machine.Load(s.cfg.DataDir); err == nil {
		cpu, memory := float32(load.CPU), float32(load.Memory)
		r.add(rpc.SeriesKey{}, rpc.Point{Samples: 1, CPU: cpu, CPUPeak: cpu, Memory: memory, MemoryPeak: memory,
			CPUReserved: float32(load.CPUTotal), MemoryLimit: float32(load.MemoryTotal)})
	}
	ctx, cancel := context.WithTimeout(ctx, metricsTimeout)
	defer cancel()
	if s.cfg.TakeTraffic != nil {
		for _, series := range s.cfg.TakeTraffic(ctx) {
			for _, p := range series.Points {
				r.add(series.SeriesKey, p)
			}
		}
	}
	var containers []recordedContainer
	if err := s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) { containers = recordedContainers(r) }); err != nil {
		return nil
	}
	usage := readContainers(ctx, containers)
	for _, container := range containers {
		now, measured := usage[container.Handle.Key]
		if !measured {
			continue
		}
		p := container.peak(now)
		before, known := r.last[container.Handle.Key]
		if span := now.At.Sub(before.At); known && span > 0 {
			p.Samples = 1
			p.CPU = float32(max(0, now.CPU-before.CPU)) * 1000 / float32(span)
			p.CPUPeak = p.CPU
			p.Memory = p.MemoryPeak
		}
		r.add(container.key, p)
		limitBytes := cmp.Or(container.resources.MemoryLimit(), api.DefaultMemoryMax) << 20
		if !known || now.Memory-before.Memory > limitBytes/50 {
			growing = append(growing, container)
		}
	}
	r.last = usage
	return growing
}

func readContainers(ctx context.Context, containers []recordedContainer) map[driver.Key]driver.Usage {
	targets := make([]meterTarget, len(containers))
	for i, c := range containers {
		targets[i] = c.meterTarget
	}
	return readUsage(ctx, targets)
}

// peak returns a point that doesn't count toward the averages.
func (c recordedContainer) peak(u driver.Usage) rpc.Point {
	return rpc.Point{MemoryPeak: float32(u.Memory) / (1 << 20), CPUReserved: float32(c.resources.CPU),
		MemoryLimit: float32(c.resources.MemoryLimit())}
}

func (r *recorder) add(key rpc.SeriesKey, p rpc.Point) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending == nil {
		r.pending = map[rpc.SeriesKey]rpc.Point{}
	}
	history.Merge(&p, r.pending[key])
	r.pending[key] = p
}

// take ends the interval that began at the given time.
func (r *recorder) take(at int64) (batch []rpc.Series) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, p := range r.pending {
		p.At = at
		batch = append(batch, rpc.Series{SeriesKey: key, Points: []rpc.Point{p}})
	}
	clear(r.pending)
	return batch
}

func recordedContainers(r *runner.Loop) (out []recordedContainer) {
	for a := range r.Allocations() {
		for _, target := range meterTargets(r, a) {
			if c, ok := containerOf(r, instance.RefOf(target.Handle.Key)); ok {
				c.meterTarget = target
				out = append(out, c)
			}
		}
	}
	return out
}

// containerOf returns false for consoles and release steps, which would distort the charts of their task.
func containerOf(r *runner.Loop, ref instance.Ref) (c recordedContainer, ok bool) {
	a := r.Allocation(ref.ID)
	if a == nil {
		return c, false
	}
	job := r.Job(a)
	task := r.Task(a)
	if task == nil || job.OneOff != nil {
		return c, false
	}
	c.key = rpc.SeriesKey{Service: api.ServiceName(cmp.Or(job.Parent, a.Job()), a.Task()), Part: ref.Part}
	c.resources = task.Resources
	for i := range task.Parts {
		if task.Parts[i].Name == ref.Part {
			c.resources = task.Parts[i].Resources
		}
	}
	return c, true
}

// recordKill notes an out-of-memory kill. The job's timeline won't serve, because it merges repeated kills.
func (s *Service) recordKill(r *runner.Loop, ref instance.Ref) {
	if c, ok := containerOf(r, ref); ok {
		s.recorder.add(c.key, rpc.Point{Kills: 1, MemoryLimit: float32(c.resources.MemoryLimit())})
		s.recorder.add(rpc.SeriesKey{}, rpc.Point{Kills: 1})
	}
}
