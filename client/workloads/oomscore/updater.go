// Package oomscore tells the kernel which containers use more memory than they have reserved, so that it kills those
// first when the node runs out. See package priority for the scores.
package oomscore

import (
	"context"
	"maps"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/internal/lib/priority"
	"cube/internal/lib/signal"
	"cube/internal/lib/sysmem"
)

// interval is the time between measurements. Most cost one small read for each container.
const interval = time.Second

// Updater keeps the scores current. Create it with New.
type Updater struct {
	runner  *runner.Handle
	changed chan struct{} // wakes Run while there is nothing to measure
}

// container is a main container, sidecar or hook that may exceed its reservation.
type container struct {
	resources api.Resources
	finder    cgroup.Finder
	finding   atomic.Bool                  // the finder has been asked, and has not failed
	group     atomic.Pointer[cgroup.Group] // its answer
	score     int                          // as last set; -1 before that
}

// New returns an Updater.
func New(r *runner.Handle) *Updater { return &Updater{runner: r, changed: make(chan struct{}, 1)} }

// Feature tells Run about new containers.
func (u *Updater) Feature() *runner.Feature {
	return &runner.Feature{Changed: func(r *runner.Loop, a *instance.Allocation) {
		if _, ok := r.Driver(a).(cgroup.Finder); ok {
			select {
			case u.changed <- struct{}{}:
			default:
			}
		}
	}}
}

// Run updates the scores until ctx is done.
func (u *Updater) Run(ctx context.Context) {
	var lookups sync.WaitGroup
	defer lookups.Wait()
	known := map[driver.Handle]*container{}
	guard := thrashingGuard{proc: "/proc"}
	for {
		if len(known) == 0 {
			select {
			case <-u.changed:
			case <-ctx.Done():
			}
		}
		if !signal.Pause(ctx, interval) {
			return
		}
		if err := u.runner.PostAndWait(ctx, func(r *runner.Loop) { refresh(r, known) }); err != nil {
			return
		}
		capacities := map[string]int64{}
		exceeded := false
		for h, c := range known {
			if !c.finding.Swap(true) { // An engine is slowest when memory is short, so don't wait for it.
				lookups.Go(func() { c.find(ctx, h) })
			}
			c.update(capacities)
			exceeded = exceeded || c.score == priority.Expendable
		}
		if exceeded {
			guard.check()
		}
	}
}

// refresh makes known list the containers that exist now.
func refresh(r *runner.Loop, known map[driver.Handle]*container) {
	current := map[driver.Handle]bool{}
	for a := range r.Allocations() {
		finder, ok := r.Driver(a).(cgroup.Finder)
		t := r.Task(a)
		if !ok || t == nil {
			continue
		}
		for _, m := range a.Containers() {
			resources := t.Resources
			if part := t.Part(m.Part()); part != nil {
				resources = part.Resources
			}
			if h := m.Instance(); m.HasInstance() && resources.MemoryLimit() != resources.Memory {
				current[h] = true
				if known[h] == nil {
					known[h] = &container{resources: resources, finder: finder, score: -1}
				}
			}
		}
	}
	maps.DeleteFunc(known, func(h driver.Handle, _ *container) bool { return !current[h] })
}

func (c *container) find(ctx context.Context, h driver.Handle) {
	if g, err := c.finder.Cgroup(ctx, h); err != nil {
		c.finding.Store(false)
	} else if g.Memory != "" {
		c.group.Store(&g)
	}
}

// update sets the container's score. capacities caches sysmem.CgroupLimit for one round.
func (c *container) update(capacities map[string]int64) {
	g := c.group.Load()
	if g == nil {
		return
	}
	parent := filepath.Dir(g.Memory)
	if capacities[parent] == 0 {
		capacities[parent] = sysmem.CgroupLimit(parent)
	}
	// The highest score is set again each time, because commands enter a container with the score of its start.
	if score := g.Score(c.resources, capacities[parent]); score != c.score || score == priority.Expendable {
		g.SetScore(score)
		c.score = score
	}
}
