package routing

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
)

// view tracks a single node's view of a service name. It doesn't store the endpoints, only enough information to detect
// when they change.
type view struct {
	name     string
	follower *follower
	job      *job
	version  uint64 // version that the node has or is about to receive
	call     uint64 // number of the latest call that requested the name
	invalid  bool   // the view is in follower.invalid

	service *service // nil if the view is invalid or the name doesn't resolve
	subset  subset
}

func (c *Cache) addView(f *follower, name string) *view {
	target, _ := fsm.ParseServiceName(name) // Malformed names share the job "", which never exists.
	j := c.jobs[target.Job]
	if j == nil {
		j = &job{name: target.Job, views: map[*view]struct{}{}}
		c.jobs[j.name] = j
	}
	v := &view{name: name, follower: f, job: j}
	j.views[v] = struct{}{}
	f.views[name] = v
	v.invalidate()
	return v
}

// dropView removes a view. The job stays cached until the next sweep, so that a node can't make the server reload the
// job repeatedly.
func (c *Cache) dropView(v *view) {
	v.detach()
	delete(v.follower.views, v.name)
	delete(v.job.views, v)
	if len(v.job.views) == 0 && v.job.services == nil {
		delete(c.jobs, v.job.name)
	}
}

func (v *view) detach() {
	if v.service != nil {
		delete(v.service.views, v)
		v.service = nil
	}
}

// invalidate queues the view to be rendered again.
func (v *view) invalidate() {
	if !v.invalid {
		v.invalid = true
		v.detach()
		v.follower.invalid = append(v.follower.invalid, v)
		v.follower.wake()
	}
}

// render recomputes an invalidated view. It returns the content, without a version, and the estimated cost.
func (c *Cache) render(v *view) (*api.Service, time.Duration) {
	v.invalid = false
	cost := costPerView
	target, ok := c.snapshot.ResolveService(v.name)
	if !ok {
		return &api.Service{Name: v.name, Missing: true}, cost
	}
	if v.job.services == nil {
		cost += time.Duration(c.load(v.job)) * costPerRow
	}
	s := c.serviceOf(v.job, target.Task)
	s.views[v] = struct{}{}
	v.service = s
	v.subset = newSubset(s, target.Slot, v.follower.location, v.follower.edge)
	if len(s.endpoints) == 0 && c.snapshot.Job(target.Job).Stopped {
		return &api.Service{Name: v.name, Missing: true}, cost
	}
	if s.layout == nil {
		s.layout = newPortLayout(c.snapshot, s)
	}
	out := &api.Service{Name: v.name, Job: target.Job, Task: target.Task, Ports: s.layout.ports}
	out.Endpoints = make([]api.Endpoint, 0, min(len(s.endpoints), subsetSize))
	for i := range s.endpoints {
		if e := &s.endpoints[i]; v.subset.contains(&e.instance) {
			state := e.state
			if target.Slot != fsm.AllSlots && state == api.EndpointUnhealthy {
				state = api.EndpointUnready
			}
			out.Endpoints = append(out.Endpoints, api.Endpoint{ID: e.id, Slot: e.slot, Address: e.address,
				Alias: e.alias, Ports: s.layout.hostPorts(e), State: state,
				Distance: v.follower.distance(e.location), Canary: e.version == s.canary})
		}
	}
	slices.SortFunc(out.Endpoints, func(a, b api.Endpoint) int { return cmp.Compare(a.ID, b.ID) })
	cost += time.Duration(len(s.endpoints)) * costPerRank
	return out, cost + time.Duration((1+len(out.Endpoints))*len(out.Ports))*costPerPort
}
