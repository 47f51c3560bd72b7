package runner

import (
	"time"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/state"
	"cube/client/driver"
)

// After an agent restart, the client recovers its allocations from the drivers, which list the existing instances.
// state.db only adds data that is not in the container labels: counters, and statuses that the servers have not
// acknowledged yet. The client can therefore recover even if state.db is lost or outdated.

// restore loads the allocations from state.db. It must be called before run. An instance is not considered
// running until its driver has listed it.
func (r *Loop) restore(s *state.Saved) {
	for key, body := range s.Specs {
		job, err := r.cfg.DecodeJob(body)
		r.setSpec(key, &spec{job: job, err: err, saved: true})
	}
	for i := range s.Allocations {
		a := instance.Restore(s.Allocations[i])
		r.allocs[a.ID()] = a
		if a.Status().Seq > a.Acked() {
			r.cfg.Outbox.Put(a.Report(), time.Now())
		}
	}
}

// adoptListed adopts the instances that a driver has listed.
func (r *Loop) adoptListed(d *managedDriver, found []driver.Instance) {
	d.listed = true
	listed := byAllocation(found)
	for id, instances := range listed {
		if a := r.allocs[id]; a == nil || a.Driver() == "" || a.Driver() == d.Name() {
			r.adopt(id, d, instances)
		}
	}
	for id, a := range r.allocs {
		if a.Driver() == d.Name() && listed[id] == nil {
			r.adopt(id, d, nil)
		}
	}
	r.endOutage(d, found, time.Now())
	if len(found) > 0 {
		r.cfg.Log.Info("found instances", "driver", d.Name(), "instances", len(found))
	}
	if r.allDriversListed() {
		r.allListed()
	}
	if r.registered {
		// Register again, because the last registration didn't include these instances.
		r.cfg.Resync()
	}
}

func byAllocation(found []driver.Instance) map[api.ID][]driver.Instance {
	groups := map[api.ID][]driver.Instance{}
	for _, in := range found {
		id := in.Handle.Key.Allocation
		groups[id] = append(groups[id], in)
	}
	return groups
}

// adopt reconciles a single allocation with the instances listed by its driver. If the allocation is unknown to the
// client, it is created.
func (r *Loop) adopt(id api.ID, d *managedDriver, found []driver.Instance) {
	a := r.allocs[id]
	if a == nil {
		a = &instance.Allocation{}
		r.allocs[id] = a
	}
	seq := a.Status().Seq
	r.reattach(a, d.Name(), found)
	r.changed(a, seq)
}

func (r *Loop) reattach(a *instance.Allocation, driverName string, found []driver.Instance) {
	policy := func() *instance.Policy { return r.Policy(a) }
	instance.Step(a, instance.Listed{Driver: driverName, Found: found, Policy: policy}, nil, time.Now())
}

// allListed is called once every driver has listed its instances. Any instance that was not listed is considered gone.
// allListed also removes directories left behind by deleted allocations.
func (r *Loop) allListed() {
	keep := map[string]bool{}
	for id, a := range r.allocs {
		if a.AwaitsDriver() {
			seq := a.Status().Seq
			r.reattach(a, a.Driver(), nil)
			r.changed(a, seq)
		}
		keep[r.text.Format(id)] = true
	}
	dir := r.cfg.Dir
	if dir == nil {
		return
	}
	now := time.Now()
	r.Go(func(r *Handle) {
		for _, f := range r.features {
			if f.Recovered != nil {
				f.Recovered()
			}
		}
		if err := dir.ForgetPreviousIdentities(); err != nil {
			r.cfg.Log.Warn("failed to delete the list of previous node IDs", "error", err)
		}
		n, err := dir.Sweep(keep, now)
		if err != nil {
			r.cfg.Log.Warn("failed to remove some old allocation directories", "error", err)
		}
		if n > 0 {
			r.cfg.Log.Info("removed old allocation directories", "directories", n)
		}
	})
}

// KnowsAllInstances reports whether the runner has its drivers, and has adopted their instances.
func (r *Loop) KnowsAllInstances() bool { return len(r.drivers) > 0 && r.allDriversListed() }

func (r *Loop) allDriversListed() bool {
	for _, d := range r.drivers {
		if !d.listed {
			return false
		}
	}
	return true
}

// driverListed reports whether every driver that could be running the allocation has listed its instances.
func (r *Loop) driverListed(a *instance.Allocation) bool {
	if a.Driver() == "" {
		return r.allDriversListed()
	}
	d := r.drivers[a.Driver()]
	return d == nil || d.listed
}

// mayStart reports whether the client may start an instance of the allocation. Until the node has registered, the
// allocation could be obsolete. Until the driver has listed its instances, the instance could already be running.
func (r *Loop) mayStart(a *instance.Allocation) bool {
	if r.closing || r.spec(a) == nil {
		return false
	}
	if !r.registered && !r.mayStartOffline(a) {
		return false
	}
	d := r.drivers[a.Driver()]
	if d == nil {
		return true // See failWithoutDriver.
	}
	return d.listed && !d.down.Load()
}
