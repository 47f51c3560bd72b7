package logs

import (
	"cmp"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/client/operations/logs/logship"
	"cube/internal/model"
)

// maxRemovalsForLogs limits how many times removing an exited instance can be postponed while its log is being shipped.
// Postponing is needed because removal only keeps the tail of the log. The limit prevents containers from piling up
// while the receiver is down.
const maxRemovalsForLogs = 4

// errShippingLogs postpones a removal, using the same backoff as a failure.
var errShippingLogs = errors.New("the instance's logs are still being shipped")

// Shipping starts and stops the log shipper.
type Shipping struct {
	cfg     Config
	shipper atomic.Pointer[logship.Shipper] // nil unless logs are being shipped

	mu      sync.Mutex // guards the fields below and serializes changes to shipper
	target  *logship.Target
	enabled bool // the drivers are open and the data directory is locked
}

// NewShipping returns a Shipping that waits for Enable. The target may be nil.
func NewShipping(cfg Config, target *logship.Target) *Shipping {
	return &Shipping{cfg: cfg, target: target}
}

// Feature tells the shipper about the instances.
func (s *Shipping) Feature() *runner.Feature {
	return &runner.Feature{Changed: s.shipLogs, Removing: s.delayRemoval, Forgotten: s.forget}
}

// Facts returns the shipper's status, or nil if no logs are shipped.
func (s *Shipping) Facts() *model.LogShippingFacts {
	if shipper := s.shipper.Load(); shipper != nil {
		return shipper.Facts()
	}
	return nil
}

// SetTarget changes the receiver that instance logs are shipped to. Lines that have not been delivered yet go to
// the new receiver. A nil target stops shipping, which can take up to two seconds. SetTarget is safe for
// concurrent use.
func (s *Shipping) SetTarget(target *logship.Target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.target = target
	s.updateShipper()
}

// Enable says whether the drivers are open and the data directory is locked. Logs are only shipped while they are.
func (s *Shipping) Enable(enabled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enabled = enabled
	s.updateShipper()
}

// updateShipper applies the settings in s. The caller must hold mu.
func (s *Shipping) updateShipper() {
	current := s.shipper.Load()
	wanted := s.enabled && s.target != nil
	switch {
	case wanted && current != nil:
		current.SetTarget(s.target)
	case wanted:
		positions := ""
		if s.cfg.Dir != nil {
			positions = filepath.Join(s.cfg.Dir.Path(), "log-positions.json")
		}
		s.shipper.Store(logship.Start(s.target, positions, s.cfg.Log))
		s.cfg.Runner.Post(func(r *runner.Loop) {
			for a := range r.Allocations() {
				s.shipLogs(r, a)
			}
		})
	case current != nil:
		s.shipper.Store(nil)
		current.Stop()
	}
}

// shipLogs notifies the shipper of each run that has started, for both the allocation and its hooks.
func (s *Shipping) shipLogs(r *runner.Loop, a *instance.Allocation) {
	shipper, d := s.shipper.Load(), r.Driver(a)
	if shipper == nil || d == nil || r.Job(a).IsConsole() {
		return
	}
	job := a.Job()
	if j := r.Job(a); j != nil {
		job = cmp.Or(j.Parent, job) // Use the parent's name to keep label cardinality low.
	}
	labels := logship.Labels{Namespace: api.NamespaceOf(a.Job()), Job: api.ShortName(job), Task: a.Task(),
		Node: s.cfg.NodeName, Slot: a.Slot(), Instance: r.FormatID(a.ID())}
	for _, m := range a.Containers() {
		if started := m.StartedRuns(); started > 0 {
			labels.Part = m.Part()
			shipper.Track(a.ID(), started, d, labels)
		}
	}
}

func (s *Shipping) forget(_ *runner.Loop, id api.ID) {
	if shipper := s.shipper.Load(); shipper != nil {
		shipper.Forget(id)
	}
}

func (s *Shipping) delayRemoval(r *runner.Loop, a *instance.Allocation) func(driver.Handle) error {
	shipper := s.shipper.Load()
	if shipper == nil || !removalCanWaitForLogs(r, a) {
		return nil
	}
	return func(h driver.Handle) error {
		if shipper.Reading(h.Key.Allocation, h.Key.Part, h.Key.Run()) {
			return errShippingLogs
		}
		return nil
	}
}

// removalCanWaitForLogs reports whether removing the allocation's previous instance can be postponed without delaying a
// start or a shutdown.
func removalCanWaitForLogs(r *runner.Loop, a *instance.Allocation) bool {
	if a.Replacing() || r.Closing() {
		return false
	}
	return len(a.Old()) == 1 && a.Failures() < maxRemovalsForLogs
}
