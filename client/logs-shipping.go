package client

import (
	"cmp"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"

	"cube/api"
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
	shipper atomic.Pointer[logship.Shipper] // nil unless logs are being shipped

	mu      sync.Mutex // guards the fields below and serializes changes to shipper
	target  *logship.Target
	enabled bool // the drivers are open and the data directory is locked
}

// SetLogShipping changes the receiver that instance logs are shipped to. Lines that have not been delivered yet go to
// the new receiver. A nil target stops shipping, which can take up to two seconds. SetLogShipping is safe for
// concurrent use, and may be called before or after Run.
func (c *Client) SetLogShipping(target *logship.Target) {
	c.shipping.mu.Lock()
	defer c.shipping.mu.Unlock()
	c.shipping.target = target
	c.updateShipper()
}

func (c *Client) enableLogShipping(enabled bool) {
	c.shipping.mu.Lock()
	defer c.shipping.mu.Unlock()
	c.shipping.enabled = enabled
	c.updateShipper()
}

// updateShipper applies the settings in c.shipping. The caller must hold its lock.
func (c *Client) updateShipper() {
	s := &c.shipping
	current, wanted := s.shipper.Load(), s.enabled && s.target != nil
	switch {
	case wanted && current != nil:
		current.SetTarget(s.target)
	case wanted:
		positions := ""
		if c.dir != nil {
			positions = filepath.Join(c.dir.path, "log-positions.json")
		}
		s.shipper.Store(logship.Start(s.target, positions, c.log))
		c.runner.post(func() {
			for _, a := range c.runner.allocs {
				c.runner.shipLogs(a)
			}
		})
	case current != nil:
		s.shipper.Store(nil)
		current.Stop()
	}
}

// shipLogs notifies the shipper of each run that has started, for both the allocation and its hooks.
func (r *runner) shipLogs(a *instance.Allocation) {
	shipper, d := r.c.shipping.shipper.Load(), r.drivers[a.Driver()]
	if shipper == nil || d == nil || r.isConsole(a) {
		return
	}
	job := a.Job()
	if s := r.spec(a); s != nil && s.job != nil {
		job = cmp.Or(s.job.Parent, job) // Use the parent's name to keep label cardinality low.
	}
	labels := logship.Labels{Namespace: api.NamespaceOf(a.Job()), Job: api.ShortName(job), Task: a.Task(),
		Node: r.c.cfg.Name, Slot: a.Slot(), Instance: r.text.Format(a.ID())}
	for _, m := range a.Containers() {
		if started := m.StartedRuns(); started > 0 {
			labels.Part = m.Part()
			shipper.Track(a.ID(), started, d.Driver, labels)
		}
	}
}

// removalCanWaitForLogs reports whether removing the allocation's previous instance can be postponed without delaying a
// start or a shutdown.
func (r *runner) removalCanWaitForLogs(a *instance.Allocation) bool {
	return len(a.Old()) == 1 && !a.Replacing() && !r.closing && a.Failures() < maxRemovalsForLogs
}
