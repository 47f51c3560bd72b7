package docker

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"

	"cube/client/driver"
)

const (
	// syncInterval is how often to list all containers to catch missed exits. Docker's events are fast but can be lost.
	syncInterval = 15 * time.Second
	// retryAfter is the delay between retries while Docker is unresponsive.
	retryAfter = time.Second
	// maxInspections limits concurrent requests. The limit is high enough that one slow response does not delay the
	// others.
	maxInspections = 8
)

// List returns the owner's containers; see driver.Driver. A container that was created but never started is reported as
// Unstarted. If inspecting a container times out, List falls back to its labels.
func (d *Driver) List(ctx context.Context) ([]driver.Instance, error) {
	if err := d.negotiate(ctx); err != nil {
		return nil, err
	}
	all, err := d.list(patiently(ctx))
	if err != nil {
		return nil, err
	}
	found := make([]*driver.Instance, len(all))
	var group sync.WaitGroup
	slots := make(chan struct{}, maxInspections)
	for n, s := range all {
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			found[n] = d.describe(ctx, s)
		})
	}
	group.Wait()
	var list []driver.Instance
	for _, i := range found {
		if i != nil {
			list = append(list, *i)
		}
	}
	return list, ctx.Err()
}

// describe returns the driver.Instance for a container, or nil if the container no longer exists or has invalid labels.
func (d *Driver) describe(ctx context.Context, s container.Summary) *driver.Instance {
	h, ok := d.handle(s.ID, s.Labels)
	if !ok {
		d.log.Warn("ignoring container with invalid labels", "container", s.ID)
		return nil
	}
	// This cannot fail because d.handle has already validated the label.
	version, _ := strconv.ParseUint(s.Labels[labelVersion], 10, 64)
	i := &driver.Instance{
		Handle: h, Job: s.Labels[labelJob], Task: s.Labels[labelTask], Version: version,
		Running:   s.State == container.StateRunning || s.State == container.StatePaused,
		Paused:    s.State == container.StatePaused,
		Unstarted: s.State == container.StateCreated,
		StartedAt: time.Unix(s.Created, 0),
	}
	if s.State == container.StateExited { // Without the exit code, a run that has succeeded would count as failed.
		ctx = patiently(ctx)
	}
	full, err := d.inspect(ctx, s.ID)
	if isNotFound(err) {
		return nil
	}
	if err != nil {
		d.log.Warn("failed to inspect container", "container", s.ID, "error", err)
		return i
	}
	i.Running = full.State.Running
	i.StartedAt = parseTime(full.State.StartedAt)
	i.Unstarted = i.StartedAt.IsZero()
	if !hasEnded(full.State) {
		return i
	}
	x, err := d.explainExit(ctx, full)
	if err != nil {
		d.log.Warn("failed to determine why container exited", "container", s.ID, "error", err)
	}
	if err == nil || x.Code != 0 { // Code 0 alone doesn't prove that the work is done.
		i.Exit = &x
	}
	return i
}

// hasEnded reports whether the container was started and has stopped.
func hasEnded(s *container.State) bool {
	if s.Running || s.Paused || s.Restarting {
		return false
	}
	return s.Status != container.StateCreated && parseTime(s.StartedAt) != time.Time{}
}

// watcher holds the state for a single Watch call and is accessed only from that call's goroutine. Requests run in
// separate goroutines and report back on the results channel.
type watcher struct {
	d         *Driver
	ended     func(driver.Handle, driver.Exit)
	results   chan watchResult
	group     sync.WaitGroup
	reported  map[string]bool
	pending   map[string]bool // containers that are queued for inspection or being inspected
	waiting   []candidate
	running   int  // number of inspections in progress
	listing   bool // a list request is in flight
	syncTimer *time.Timer
	warned    bool // the last request failed, and a warning was already logged
}

// candidate is a container that may have exited.
type candidate struct {
	id     string
	handle driver.Handle
}

// watchResult is the result of a background request: either the state of a single container or, if container is nil, a
// container list.
type watchResult struct {
	container *candidate
	list      []container.Summary
	exit      *driver.Exit // nil if the container has not ended
	err       error
}

// Watch reports when the owner's containers exit; see driver.Driver. It inspects a container whenever an event arrives
// for it and also lists all containers every syncInterval.
func (d *Driver) Watch(ctx context.Context, ended func(driver.Handle, driver.Exit)) error {
	ctx, cancel := context.WithCancel(ctx)
	w := &watcher{
		d: d, ended: ended, results: make(chan watchResult), syncTimer: time.NewTimer(d.sync),
		reported: map[string]bool{}, pending: map[string]bool{},
	}
	defer w.group.Wait()
	defer w.syncTimer.Stop()
	defer cancel()
	if d.network.server != nil {
		w.group.Go(func() { d.watchFirewall(ctx) })
	}
	for ctx.Err() == nil {
		w.follow(ctx)
	}
	return ctx.Err()
}

// follow handles events until ctx is done or the event stream ends.
func (w *watcher) follow(ctx context.Context) {
	if err := w.d.negotiate(ctx); err != nil {
		w.failed(err)
		w.pause(ctx)
		return
	}
	stream, opened, cancel := w.d.withStartTimeout(ctx)
	defer cancel()
	messages, errs := w.d.engine().Events(stream, events.ListOptions{Filters: w.d.ownFilters(
		filters.Arg("type", string(events.ContainerEventType)), filters.Arg("event", string(events.ActionDie)),
	)})
	opened()
	w.sync(ctx) // list the containers after subscribing, so that no exit is missed
	for {
		select {
		case m := <-messages:
			if h, ok := w.d.handle(m.Actor.ID, m.Actor.Attributes); ok {
				w.enqueue(ctx, candidate{m.Actor.ID, h})
			}
		case err := <-errs:
			if ctx.Err() == nil {
				w.failed(err)
				w.pause(ctx)
			}
			return
		case a := <-w.results:
			w.handleResult(ctx, a)
		case <-w.syncTimer.C:
			w.sync(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// pause waits before the next attempt while continuing to process results.
func (w *watcher) pause(ctx context.Context) {
	t := time.NewTimer(retryAfter)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			return
		case a := <-w.results:
			w.handleResult(ctx, a)
		case <-ctx.Done():
			return
		}
	}
}

// failed logs an error, suppressing repeats until the watch recovers.
func (w *watcher) failed(err error) {
	if !w.warned {
		w.d.log.Warn("failed to watch containers; retrying", "error", err)
		w.warned = true
	}
}

// sync requests a list of the containers.
func (w *watcher) sync(ctx context.Context) {
	w.syncTimer.Reset(w.d.sync)
	if w.listing {
		return
	}
	w.listing = true
	w.request(ctx, func() watchResult {
		all, err := w.d.list(ctx)
		w.d.restoreAlias(ctx, all)
		w.d.takeFreedNames(ctx, all)
		if err == nil {
			w.d.removeUnusedNetworks(ctx)
		}
		return watchResult{list: all, err: err}
	})
}

// request runs a request in a separate goroutine, which sends the result to the watcher.
func (w *watcher) request(ctx context.Context, call func() watchResult) {
	w.group.Go(func() {
		a := call()
		select {
		case w.results <- a:
		case <-ctx.Done():
		}
	})
}

// enqueue queues a container for inspection.
func (w *watcher) enqueue(ctx context.Context, c candidate) {
	if w.reported[c.id] || w.pending[c.id] {
		return
	}
	w.pending[c.id] = true
	w.waiting = append(w.waiting, c)
	w.next(ctx)
}

func (w *watcher) next(ctx context.Context) {
	for w.running < maxInspections && len(w.waiting) > 0 {
		c := w.waiting[0]
		w.waiting = w.waiting[1:]
		w.running++
		w.request(ctx, func() watchResult {
			full, err := w.d.inspect(ctx, c.id)
			if err != nil || !hasEnded(full.State) {
				return watchResult{container: &c, err: err}
			}
			x, err := w.d.explainExit(ctx, full)
			if err != nil && ctx.Err() == nil { // report the exit even if we can't determine its cause
				w.d.log.Warn("failed to determine why container exited", "container", c.id, "error", err)
			}
			return watchResult{container: &c, exit: &x}
		})
	}
}

func (w *watcher) handleResult(ctx context.Context, a watchResult) {
	if a.container == nil {
		w.listing = false
		w.handleList(ctx, a)
		return
	}
	w.running--
	delete(w.pending, a.container.id)
	if isNotFound(a.err) {
		w.next(ctx)
		return
	}
	switch {
	case a.err != nil:
		w.failed(a.err)
		w.syncTimer.Reset(retryAfter)
	case a.exit != nil:
		w.reported[a.container.id] = true
		w.ended(a.container.handle, *a.exit)
	default: // The event arrived before Docker updated the container's state, so check again shortly.
		w.syncTimer.Reset(retryAfter)
	}
	w.next(ctx)
}

func (w *watcher) handleList(ctx context.Context, a watchResult) {
	if a.err != nil {
		w.failed(a.err)
		w.syncTimer.Reset(retryAfter)
		return
	}
	if w.warned {
		w.d.log.Info("resumed watching containers")
		w.warned = false
	}
	existing := make(map[string]bool, len(a.list))
	for _, s := range a.list {
		existing[s.ID] = true
		if s.State != container.StateExited && s.State != container.StateDead {
			continue
		}
		if h, ok := w.d.handle(s.ID, s.Labels); ok {
			w.enqueue(ctx, candidate{s.ID, h})
		}
	}
	for id := range w.reported {
		if !existing[id] {
			delete(w.reported, id)
		}
	}
}
