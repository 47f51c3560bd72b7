package routing

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"cube/fsm"
	"cube/internal/model"
)

// view tracks a single node's view of a service name. It doesn't store the endpoints, only enough information to detect
// when they change.
type view struct {
	name     string
	address  netip.Addr // valid if the name is an address
	follower *follower
	job      *job
	version  uint64 // version that the node has or is about to receive
	call     uint64 // number of the latest call that requested the name
	invalid  bool   // the view is in follower.invalid

	service *service // the service that was last rendered; nil if the name didn't resolve
	subset  subset
}

func (c *Cache) addView(f *follower, name string) *view {
	target, _ := fsm.ParseServiceName(name) // Malformed names share the job "", which never exists.
	v := &view{name: name, follower: f}
	v.address, _ = netip.ParseAddr(name)
	c.joinJob(v, target.Job)
	f.views[name] = v
	v.invalidate()
	return v
}

// dropView removes a view. The job stays cached until the next sweep, so that a node can't make the server reload the
// job repeatedly.
func (c *Cache) dropView(v *view) {
	v.detach()
	delete(v.follower.views, v.name)
	c.leaveJob(v)
}

func (c *Cache) joinJob(v *view, name string) {
	if c.jobs[name] == nil {
		c.jobs[name] = &job{name: name, views: map[*view]struct{}{}}
	}
	v.job = c.jobs[name]
	v.job.views[v] = struct{}{}
}

func (c *Cache) leaveJob(v *view) {
	delete(v.job.views, v)
	if len(v.job.views) == 0 && v.job.services == nil {
		delete(c.jobs, v.job.name)
	}
}

func (v *view) detach() {
	if v.service != nil {
		delete(v.service.views, v)
		delete(v.service.outdated, v)
		v.service = nil
	}
}

// invalidate queues the view to be rendered again.
func (v *view) invalidate() {
	if !v.invalid {
		v.invalid = true
		if s := v.service; s != nil {
			delete(s.views, v)
			s.outdated[v] = struct{}{}
		}
		if len(v.follower.invalid) == 0 {
			v.follower.invalidAt = time.Now()
		}
		v.follower.invalid = append(v.follower.invalid, v)
		v.follower.wake()
	}
}

// resolve returns a view's target. It moves the view of an address to the job that has the address. Until there is one,
// the view belongs to an entry that is named after the address, where wakeAddresses finds it.
func (c *Cache) resolve(v *view) (fsm.ServiceTarget, bool) {
	if !v.address.IsValid() {
		return c.snapshot.ResolveForCallers(v.name)
	}
	target, ok := c.snapshot.ResolveAddress(v.address)
	if owner := cmp.Or(target.Job, v.name); owner != v.job.name {
		c.leaveJob(v)
		c.joinJob(v, owner)
	}
	return target, ok
}

// wakeAddresses invalidates the views of the addresses that a job has just been given.
func (c *Cache) wakeAddresses(job string) {
	for _, address := range c.snapshot.JobAddresses(job) {
		if waiting := c.jobs[address.String()]; waiting != nil {
			waiting.invalidate()
		}
	}
}

// render recomputes an invalidated view. It returns the content, without a version, and the estimated cost.
func (c *Cache) render(v *view) (*model.Service, time.Duration) {
	v.invalid = false
	v.detach()
	cost := costPerView
	target, ok := c.resolve(v)
	if !ok {
		return &model.Service{Name: v.name, Missing: true}, cost
	}
	if v.job.services == nil {
		cost += time.Duration(c.load(v.job)) * costPerRow
	}
	s := c.serviceOf(v.job, target.Task)
	s.views[v] = struct{}{}
	v.service = s
	v.subset = newSubset(s, target.Slot, v.follower.location, v.follower.edge)
	if len(s.endpoints) == 0 && c.snapshot.Job(target.Job).Stopped {
		return &model.Service{Name: v.name, Missing: true}, cost
	}
	if s.layout == nil {
		s.layout = newPortLayout(c.snapshot, s)
	}
	out := &model.Service{Name: v.name, Job: target.Job, Task: target.Task, Ports: s.layout.ports}
	out.Address = c.snapshot.ServiceAddress(target)
	out.Together = c.snapshot.Job(target.Job).Together
	named := c.snapshot.AddressedSlots(target.Job, target.Task)
	if target.Slot != fsm.AllSlots {
		out.Slot = new(target.Slot)
	}
	if target.Slot >= named {
		out.Address = netip.Addr{}
	}
	out.Endpoints = make([]model.Endpoint, 0, min(len(s.endpoints), subsetSize))
	for i := range s.endpoints {
		if e := &s.endpoints[i]; v.subset.contains(&e.instance) {
			state := e.state
			if target.Slot != fsm.AllSlots && state == model.EndpointUnhealthy {
				state = model.EndpointUnready
			}
			out.Endpoints = append(out.Endpoints, model.Endpoint{ID: e.id, Slot: e.slot, Address: e.address,
				Alias: e.alias, Ports: s.layout.hostPorts(e), State: state,
				Distance: v.follower.distance(e.location), Canary: e.version == s.canary,
				Unnamed: int(e.slot) >= named, Version: e.version, Unprotected: e.unprotected})
		}
	}
	slices.SortFunc(out.Endpoints, func(a, b model.Endpoint) int { return cmp.Compare(a.ID, b.ID) })
	cost += time.Duration(len(s.endpoints)) * costPerRank
	return out, cost + time.Duration((1+len(out.Endpoints))*len(out.Ports))*costPerPort
}
