package client

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"cube/api"
	"cube/client/migrate"
)

// Sticky ephemeral disk data is carried over between allocations in the same slot. On the same node, the new allocation
// takes over the directory at startup. On a different node, the client fetches the data before starting the allocation
// or any of its hooks.

// dataState tracks whether an allocation has received its sticky data.
type dataState uint8

const (
	dataUnknown  dataState = iota // not checked yet, or the last attempt failed
	dataFetching                  // a migration from another node is in flight
	dataReady
)

// maxTransfers limits the number of concurrent directory transfers per node in each direction. A few transfers are
// enough to saturate the network.
const maxTransfers = 4

// isSticky reports whether the allocation's data is carried over to the next allocation in the slot.
func (r *runner) isSticky(a *allocation) bool {
	t := r.spec(a).task(a.Task)
	return t != nil && t.Sticky()
}

// previousData returns the slot's previous allocations on this and other nodes, newest first. It returns nil if the
// disk is not sticky.
func (r *runner) previousData(a *allocation) []migrate.Previous {
	if !r.isSticky(a) || r.c.dir == nil {
		return nil
	}
	previous := map[api.ID]migrate.Previous{}
	for id, o := range r.allocs {
		if o.Stage == stageTerminal && id < a.ID && o.sameSlot(a) {
			previous[id] = migrate.Previous{Dir: r.c.dir.allocation(r.text.Format(id))}
		}
	}
	for _, f := range a.Previous {
		if f.Node != r.c.id {
			previous[f.Allocation] = migrate.Previous{Remote: f}
		}
	}
	var out []migrate.Previous
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(previous))) {
		out = append(out, previous[id])
	}
	return out
}

// dataReady reports whether the data that the allocation needs to start is in place. If the data might be on another
// node, dataReady starts or queues a migration.
func (r *runner) dataReady(a *allocation) bool {
	if len(a.Previous) == 0 || a.data == dataReady {
		return true
	}
	if a.data == dataUnknown && r.migrations.enter(a) {
		r.migrateData(a)
	}
	return a.data == dataReady
}

// migrateData fetches the allocation's data in a separate goroutine and sends evMigrated when done.
func (r *runner) migrateData(a *allocation) {
	ref, t, id := a.ref(), r.spec(a).task(a.Task), r.text.Format(a.ID)
	job := a.Job
	previous := r.previousData(a)
	if len(previous) == 0 || t == nil {
		a.data = dataReady
		r.migrations.leave(job)
		return
	}
	a.data = dataFetching
	ctx, cancel := context.WithCancel(r.calls)
	r.cancels[ref] = cancel
	migration := &migrate.Migration{
		Dir: r.c.dir.allocation(id), Previous: previous, MountPath: t.EphemeralDisk.Destination,
		Required: t.EphemeralDisk.Move == api.DiskMoveMust,
		Fetch: func(ctx context.Context, previous api.ID, taken bool) (io.ReadCloser, error) {
			return r.c.link.fetch(ctx, api.FetchRequest{Allocation: ref.ID, Previous: previous, Copied: taken})
		},
		Progress: r.progress(ref),
	}
	r.c.streams.transfers.Add(1)
	r.ops.Go(func() {
		defer cancel()
		err := os.MkdirAll(migration.Dir, 0o700)
		note := api.Reason("")
		if err == nil {
			note, err = migration.Run(ctx)
		}
		r.c.streams.transfers.Add(-1)
		r.post(func() {
			delete(r.cancels, ref)
			if a := r.allocs[ref.ID]; a != nil {
				a.data = dataUnknown
				if err == nil {
					a.data = dataReady
				}
				r.handle(a, evMigrated{Note: note, Err: err})
			}
			r.migrations.leave(job)
		})
	})
}

// migrated handles the result of a data migration. A failed migration counts as a failed start.
func (a *allocation) migrated(e evMigrated, p *policy, now time.Time) {
	switch {
	case a.Stage != stagePending:
	case e.Err != nil:
		a.startFailed(e.Err, p, now)
	case e.Note != "":
		a.DataNote = e.Note
		a.setStatus(func(s *api.AllocationStatus) { s.Message = e.Note })
	}
}

// fetch streams data from another node via the currently connected server. See api.DataMigrator.
func (l *link) fetch(ctx context.Context, r api.FetchRequest) (io.ReadCloser, error) {
	l.mu.Lock()
	conn := l.conn
	l.mu.Unlock()
	if conn == nil {
		return nil, api.Errorf(api.CodeUnavailable, "this node is not connected to a server")
	}
	return conn.Fetch(ctx, l.c.id, r)
}

// EphemeralDisk streams the sticky data left by a terminal allocation on this node. The "taken" flag means that another
// node already has a copy, in which case the data is deleted instead. See api.Worker.
func (c *Client) EphemeralDisk(ctx context.Context, allocation api.ID, taken bool) (io.ReadCloser, error) {
	data, id, err := c.runner.endedData(ctx, allocation, taken)
	if err != nil {
		return nil, err
	}
	if taken {
		if err := os.RemoveAll(data); err != nil {
			return nil, api.Errorf(api.CodeInternal, "failed to remove migrated data: %w", err)
		}
		return nil, nil
	}
	if _, err := os.Stat(data); err != nil {
		return nil, api.Errorf(api.CodeNotFound, "node %s no longer has data for allocation %s", c.cfg.Name, id)
	}
	select {
	case c.streams.sendSlots <- struct{}{}:
	default:
		return nil, api.Errorf(api.CodeBusy, "node %s is already sending data for %d allocations", c.cfg.Name,
			maxTransfers)
	}
	c.streams.transfers.Add(1)
	in, out := io.Pipe()
	c.streams.running.Go(func() {
		defer func() { <-c.streams.sendSlots }()
		defer c.streams.transfers.Add(-1)
		out.CloseWithError(migrate.Pack(ctx, out, data)) // never fails
	})
	return in, nil
}

// endedData returns the path to a terminal allocation's sticky data. If the "taken" flag is set, it also marks the data
// as migrated so that it can be garbage collected.
func (r *runner) endedData(ctx context.Context, allocation api.ID, taken bool) (path, id string, err error) {
	var failure error
	err = r.postAndWait(ctx, func() {
		a := r.allocs[allocation]
		id = r.text.Format(allocation)
		if a == nil || r.c.dir == nil || !r.isSticky(a) {
			failure = api.Errorf(api.CodeNotFound, "node %s has no data for allocation %s", r.c.cfg.Name, id)
			return
		}
		if a.Stage != stageTerminal {
			failure = api.Errorf(api.CodeBusy, "allocation %s is still running on node %s", id, r.c.cfg.Name)
			return
		}
		if taken {
			a.DataTaken = true
			r.saveAllocation(a)
		}
		path = migrate.DataDir(r.c.dir.allocation(id))
	})
	return path, id, errors.Join(err, failure)
}
