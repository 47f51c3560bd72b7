// Package logship sends the output of a node's instances to Loki, a syslog server or an OTLP receiver.
//
// Each container has a goroutine that reads its log from the driver, and a single sender delivers the lines in batches.
// The drivers' log files are the only buffer. If the receiver is slow or down, the readers wait while the instances
// keep writing. Output that is deleted before it has been read is counted as a gap.
package logship

import (
	"context"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

// queueLength lets readers work ahead of the sender. The queue holds at most queueLength * maxLine bytes (4 MiB).
const queueLength = 64

// Driver provides the logs of instances; see driver.Driver.
type Driver interface {
	Logs(ctx context.Context, allocation api.ID, r api.LogRequest) (io.ReadCloser, error)
}

// Labels tell the receiver where a line comes from.
type Labels struct {
	Namespace, Job, Task, Node string

	Slot     uint32
	Instance string // the allocation's ID as users see it
	Part     string // name of a sidecar or hook; "" for the main container
}

// source is the log of an allocation's main container, or of one of its sidecars or hooks, across all restarts.
type source struct {
	allocation api.ID
	part       string
	job        jobKey
	driver     Driver
	cancel     context.CancelFunc // stops the reader; nil if no reader is running

	// Shipper.mu guards cancel and the fields below.
	labels  *Labels
	started uint64   // all runs below this number have started
	queued  position // how far the last reader got
	sent    position // the last position that the receiver accepted
}

// Shipper ships the logs of one node. Every line is delivered at least once, and the lines of a container are
// delivered in order. All methods are safe for concurrent use. Only Stop waits for I/O.
type Shipper struct {
	log           hclog.Logger
	target        atomic.Pointer[Target]
	targetChanged signal.Broadcast
	queue         chan entry
	turns         share.ByRoot // the reader that is next in line for the queue, by namespace
	backlogBytes  share.ByRoot
	ctx           context.Context // canceled by Stop
	cancel        context.CancelFunc
	running       sync.WaitGroup
	status        status

	mu      sync.Mutex // guards the fields below
	sources map[api.ID]map[string]*source
	paused  map[jobKey]chan struct{} // rate-limited jobs; a channel is closed when the job's readers can resume
	file    positionFile
}

// Start starts a shipper that saves its positions in the given file. If the path is empty, positions are not saved. If
// the file is missing or damaged, all logs are sent from the beginning. The caller must call Stop.
func Start(target *Target, positionPath string, log hclog.Logger) *Shipper {
	s := &Shipper{log: log, queue: make(chan entry, queueLength), sources: map[api.ID]map[string]*source{},
		paused: map[jobKey]chan struct{}{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.target.Store(target)
	if err := s.file.load(positionPath); err != nil {
		log.Warn("failed to read log shipping positions; some lines will be sent again", "error", err)
	}
	s.running.Go((&sender{Shipper: s}).run)
	return s
}

// Stop sends the current batch, saves the positions and waits for all goroutines. It waits up to two seconds for the
// receiver.
func (s *Shipper) Stop() {
	s.mu.Lock()
	s.cancel() // Holding the lock prevents Track from starting a reader during the wait below.
	s.mu.Unlock()
	s.running.Wait()
}

// SetTarget switches to a new receiver, which gets all lines that have not been delivered yet. The target must not be
// nil.
func (s *Shipper) SetTarget(t *Target) {
	s.target.Store(t)
	s.targetChanged.Notify()
}

// Track starts shipping logs for all runs up to, but not including, the given run number (see driver.Key.Run). These
// runs must have started. Call Track again whenever another run starts.
func (s *Shipper) Track(allocation api.ID, started uint64, d Driver, labels Labels) {
	s.mu.Lock()
	defer s.mu.Unlock()
	src := s.sources[allocation][labels.Part]
	if src == nil {
		from := s.file.claim(allocation, labels.Part)
		src = &source{allocation: allocation, part: labels.Part, job: jobKey{labels.Namespace, labels.Job}, driver: d,
			queued: from, sent: from}
		if s.sources[allocation] == nil {
			s.sources[allocation] = map[string]*source{}
		}
		s.sources[allocation][labels.Part] = src
	}
	src.labels = &labels
	src.started = max(src.started, started)
	needsReader := src.cancel == nil && src.queued.Run < src.started
	if needsReader && s.ctx.Err() == nil {
		ctx, cancel := context.WithCancel(s.ctx)
		src.cancel = cancel
		r := &reader{Shipper: s, source: src, position: src.queued}
		s.running.Go(func() {
			defer cancel()
			r.run(ctx)
		})
	}
}

// Reading reports whether the shipper has yet to read the end of a run's log.
func (s *Shipper) Reading(allocation api.ID, part string, run uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	src := s.sources[allocation][part]
	return src != nil && src.cancel != nil && src.queued.Run <= run
}

// Forget drops an allocation whose logs are being deleted. Each log that has not been read to the end counts as a gap.
func (s *Shipper) Forget(allocation api.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, src := range s.sources[allocation] {
		if src.cancel != nil {
			src.cancel()
			s.status.addGap()
		}
	}
	delete(s.sources, allocation)
}
