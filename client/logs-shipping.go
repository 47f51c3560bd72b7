package client

import (
	"cmp"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"

	"cube/api"
	"cube/client/driver"
	"cube/client/instance"
	"cube/client/logship"
)

// maxRemovalsForLogs limits how many times removing an exited instance can be postponed while its log is being shipped.
// Postponing is needed because removal only keeps the tail of the log. The limit prevents containers from piling up
// while the receiver is down.
const maxRemovalsForLogs = 4

// errShippingLogs postpones a removal, using the same backoff as a failure.
var errShippingLogs = errors.New("the instance's logs are still being shipped")

// logShipping starts and stops the log shipper.
type logShipping struct {
	cfg     logsConfig
	shipper atomic.Pointer[logship.Shipper] // nil unless logs are being shipped

	mu      sync.Mutex // guards the fields below and serializes changes to shipper
	target  *logship.Target
	enabled bool // the drivers are open and the data directory is locked
}

// newLogShipping returns a Shipping that waits for Enable. The target may be nil.
func newLogShipping(cfg logsConfig, target *logship.Target) *logShipping {
	return &logShipping{cfg: cfg, target: target}
}

// Feature tells the shipper about the instances.
func (s *logShipping) Feature() *feature {
	return &feature{Changed: s.shipLogs, Removing: s.delayRemoval, Forgotten: s.forget}
}

// facts returns the shipper's status, or nil if no logs are shipped.
func (s *logShipping) facts() *api.LogShippingFacts {
	if shipper := s.shipper.Load(); shipper != nil {
		return shipper.Facts()
	}
	return nil
}

// SetTarget changes the receiver that instance logs are shipped to. Lines that have not been delivered yet go to
// the new receiver. A nil target stops shipping, which can take up to two seconds. SetTarget is safe for
// concurrent use.
func (s *logShipping) SetTarget(target *logship.Target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.target = target
	s.updateShipper()
}

// enable says whether the drivers are open and the data directory is locked. Logs are only shipped while they are.
func (s *logShipping) enable(enabled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enabled = enabled
	s.updateShipper()
}

// updateShipper applies the settings in s. The caller must hold mu.
func (s *logShipping) updateShipper() {
	current, wanted := s.shipper.Load(), s.enabled && s.target != nil
	switch {
	case wanted && current != nil:
		current.SetTarget(s.target)
	case wanted:
		positions := ""
		if s.cfg.Dir != nil {
			positions = filepath.Join(s.cfg.Dir.location(), "log-positions.json")
		}
		s.shipper.Store(logship.Start(s.target, positions, s.cfg.Log))
		s.cfg.Runner.post(func(r *runner) {
			for a := range r.allocations() {
				s.shipLogs(r, a)
			}
		})
	case current != nil:
		s.shipper.Store(nil)
		current.Stop()
	}
}

// shipLogs notifies the shipper of each run that has started, for both the allocation and its hooks.
func (s *logShipping) shipLogs(r *runner, a *instance.Allocation) {
	shipper, d := s.shipper.Load(), r.driverOf(a)
	if shipper == nil || d == nil || r.job(a).IsConsole() {
		return
	}
	job := a.Job()
	if j := r.job(a); j != nil {
		job = cmp.Or(j.Parent, job) // Use the parent's name to keep label cardinality low.
	}
	labels := logship.Labels{Namespace: api.NamespaceOf(a.Job()), Job: api.ShortName(job), Task: a.Task(),
		Node: s.cfg.NodeName, Slot: a.Slot(), Instance: r.formatID(a.ID())}
	for _, m := range a.Containers() {
		if started := m.StartedRuns(); started > 0 {
			labels.Part = m.Part()
			shipper.Track(a.ID(), started, d, labels)
		}
	}
}

func (s *logShipping) forget(_ *runner, id api.ID) {
	if shipper := s.shipper.Load(); shipper != nil {
		shipper.Forget(id)
	}
}

func (s *logShipping) delayRemoval(r *runner, a *instance.Allocation) func(driver.Handle) error {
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
func removalCanWaitForLogs(r *runner, a *instance.Allocation) bool {
	return len(a.Old()) == 1 && !a.Replacing() && !r.isClosing() && a.Failures() < maxRemovalsForLogs
}
