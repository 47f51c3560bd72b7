// Package routing sends nodes the endpoints of the services that they follow.
//
// Each server derives the endpoints from its own state. It caches the endpoints of followed jobs, patches them as the
// state changes, and only wakes the nodes whose subset of a service is affected. Versions are hashes of the content, so
// they stay valid when a node switches servers or a snapshot is restored.
package routing

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	// syncInterval batches changes, because every snapshot makes the state machine copy some tree nodes.
	syncInterval = 20 * time.Millisecond
	// sweepInterval is how often the cache drops idle nodes and jobs that have no followers.
	sweepInterval = time.Minute
)

// Cache holds the services that this server's nodes follow. It is safe for concurrent use.
type Cache struct {
	machine *fsm.Machine
	joined  signal.Broadcast // notified when a follower is added
	ingress atomic.Pointer[cachedIngress]

	mu        sync.Mutex // guards the fields below and everything that they refer to
	snapshot  *fsm.Snapshot
	jobs      map[string]*job
	listed    map[api.ID]position
	followers map[string]*follower // by node ID
}

// job is the cache entry for a job referenced by at least one subscription. The job doesn't have to exist.
type job struct {
	name     string
	views    map[*view]struct{}
	services map[string]*service // by task; nil until the endpoints are loaded
	lost     map[api.ID]struct{} // the allocations with LastResort, listed or not; nil like services
}

// position locates an endpoint in service.endpoints.
type position struct {
	service *service
	index   int
}

// New returns an empty cache. It must be the only caller of machine.TakeChanges.
func New(machine *fsm.Machine) *Cache {
	return &Cache{machine: machine, jobs: map[string]*job{}, listed: map[api.ID]position{},
		followers: map[string]*follower{}}
}

// Run keeps the cache up to date and wakes the affected calls until ctx is done.
func (c *Cache) Run(ctx context.Context) error {
	nextSweep := time.Now().Add(sweepInterval)
	for {
		changed := c.machine.Watch(fsm.WatchKey{Table: fsm.TableAny})
		c.mu.Lock()
		if now := time.Now(); !now.Before(nextSweep) {
			c.sweep(now)
			nextSweep = now.Add(sweepInterval)
		}
		if len(c.followers) > 0 {
			c.sync()
		} else {
			c.snapshot = nil
			changed = c.joined.Wait()
		}
		c.mu.Unlock()
		if !signal.Pause(ctx, syncInterval) || !signal.Wait(ctx, changed, nextSweep) {
			return nil
		}
	}
}

// sync brings the cache up to date with the state.
func (c *Cache) sync() {
	snapshot, changed, complete := c.machine.TakeChanges()
	c.snapshot = snapshot
	if !complete {
		for _, j := range c.jobs {
			c.unload(j)
		}
		for _, f := range c.followers {
			f.wake() // Its node may have become an edge.
		}
	}
	for _, k := range changed {
		switch k.Table {
		case fsm.TableAllocations:
			row, _ := snapshot.Row(k.ID)
			c.update(k.ID, &row)
		case fsm.TableNodes:
			for row := range snapshot.NodeAllRows(k.Key) {
				c.update(row.ID, &row)
			}
			if f := c.followers[k.Key]; f != nil {
				f.wake()
			}
		case fsm.TableJobs, fsm.TableDeployments:
			if j := c.jobs[k.Key]; j != nil {
				c.refresh(j, k.Table)
			}
			if k.Table == fsm.TableJobs {
				c.wakeAddresses(k.Key)
			}
		}
	}
	if slices.Contains(changed, fsm.WatchKey{Table: fsm.TableVolumes}) {
		for _, j := range c.jobs {
			c.patchLost(j)
		}
	}
}

// update handles a change to an allocation. The row is empty if the allocation was deleted.
func (c *Cache) update(id api.ID, row *model.AllocationRow) {
	c.patch(id, row)
	if j := c.jobs[row.Job]; j != nil && c.snapshot.HoldsName(row) {
		j.invalidate() // This includes the names that don't resolve, and so belong to no service.
	}
}

// patchLost checks again which of a job's lost instances are a last resort.
func (c *Cache) patchLost(j *job) {
	for id := range j.lost {
		row, _ := c.snapshot.Row(id)
		if !row.LastResort {
			delete(j.lost, id)
		}
		c.patch(id, &row)
	}
}

// refresh handles a change to a job or its deployments.
func (c *Cache) refresh(j *job, table fsm.Table) {
	changed := table == fsm.TableJobs
	for task, s := range j.services {
		if table == fsm.TableJobs && c.mayBeRenamed(s) {
			c.unload(j)
			return
		}
		canary := c.snapshot.CanaryVersion(j.name, task)
		changed = changed || canary != s.canary
		s.canary = canary
		s.layout = nil
	}
	if changed {
		c.patchLost(j)
		j.invalidate()
	}
}

// mayBeRenamed reports whether some of a service's endpoints could now belong to another service.
func (c *Cache) mayBeRenamed(s *service) bool {
	lacksTask := func(j *api.Job) bool { return j == nil || j.Task(s.task) == nil }
	for version := range s.versions {
		if lacksTask(c.snapshot.Job(s.job.name)) || lacksTask(c.snapshot.JobVersion(s.job.name, version)) {
			return true
		}
	}
	return false
}

func (j *job) invalidate() {
	for v := range j.views {
		v.invalidate()
	}
}

// load reads a job's endpoints from the state, and returns the number of rows that it has read.
func (c *Cache) load(j *job) (rows int) {
	j.services = map[string]*service{}
	j.lost = map[api.ID]struct{}{}
	for row := range c.snapshot.JobAllRows(j.name) {
		c.patch(row.ID, &row)
		rows++
	}
	return rows
}

func (c *Cache) unload(j *job) {
	for _, s := range j.services {
		for i := range s.endpoints {
			delete(c.listed, s.endpoints[i].id)
		}
	}
	j.services = nil
	j.lost = nil
	j.invalidate()
	for v := range j.views {
		v.follower.noteLostEndpoint() // Any endpoint may be gone.
	}
}

func (c *Cache) sweep(now time.Time) {
	for id, f := range c.followers {
		if f.call == nil && now.Sub(f.idleSince) >= sweepInterval {
			for _, v := range f.views {
				c.dropView(v)
			}
			delete(c.followers, id)
		}
	}
	for name, j := range c.jobs {
		if len(j.views) == 0 {
			c.unload(j)
			delete(c.jobs, name)
		}
	}
}
