package runner

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"time"

	"cube/api"
	"cube/client/instance"
	"cube/client/migrate"
	"cube/internal/lib/model"
	"cube/internal/lib/rpc"
)

// Sticky ephemeral disk data is carried over between allocations in the same slot. On the same node, the new allocation
// takes over the directory at startup. On a different node, the client fetches the data before starting the allocation
// or any of its hooks.

// MaxTransfers limits the number of concurrent directory transfers per node in each direction. A few transfers are
// enough to saturate the network.
const MaxTransfers = 4

// isSticky reports whether the allocation's data is carried over to the next allocation in the slot.
func (r *Loop) isSticky(a *instance.Allocation) bool {
	t := r.Task(a)
	return t != nil && t.Sticky()
}

// earlierInSlot returns the slot's ended allocations, newest first. Unlike endedInSlot, it includes those that never
// started, because they may have taken the disk. If a restored state has brought a back, that can be a later one too.
func (r *Loop) earlierInSlot(a *instance.Allocation) (ended []*instance.Allocation) {
	for _, o := range r.allocs {
		if o.Ended() && (o.ID() < a.ID() || o.ID() > a.ID() && !a.Ended()) && r.sharesData(a, o) {
			ended = append(ended, o)
		}
	}
	slices.SortFunc(ended, func(x, y *instance.Allocation) int { return cmp.Compare(y.ID(), x.ID()) })
	return ended
}

// sharesData reports whether two allocations have the same slot. A preview starts empty, even if it has the name
// of a deleted one.
func (r *Loop) sharesData(a, o *instance.Allocation) bool {
	if !o.SameSlot(a) {
		return false
	}
	own, other := r.Job(a), r.Job(o)
	return own == nil || other == nil || !api.IsPreview(own.Namespace()) || own.CreateIndex == other.CreateIndex
}

// dirsFrom returns the directories of the slot's ended allocations from the given one on, newest first. It leaves out
// later ones whose disk was not sticky, unless the slot has never had a sticky disk.
func (r *Loop) dirsFrom(first api.ID, slot *instance.Allocation) (dirs []string) {
	for _, o := range r.earlierInSlot(slot) {
		if first == 0 || o.ID() >= first && r.isSticky(o) {
			dirs = append(dirs, r.cfg.Dir.Allocation(r.text.Format(o.ID())))
		}
	}
	return dirs
}

// dataReady reports whether the data that the allocation needs to start is in place. If not, it starts or queues a
// migration.
func (r *Loop) dataReady(a *instance.Allocation) bool {
	if r.cfg.Dir == nil || !r.isSticky(a) {
		return true
	}
	if a.Data() == instance.DataReady {
		// Nothing may write to a disk that the servers don't know, or a replacement could start without it.
		return a.EverStarted() || a.Acked() >= a.Status().Seq
	}
	for _, o := range r.allocs {
		if o != a && o.IsOrphan() && o.SameSlot(a) { // It has the disk, though the restored servers don't know.
			r.StopOrphans([]*instance.Allocation{o})
			r.WakeAt(a, time.Now().Add(predecessorPoll))
			return false
		}
	}
	if a.Status().HasDisk { // The agent has restarted, and only checks that the disk is still there.
		here := model.PreviousAllocation{Allocation: a.ID(), Node: r.cfg.NodeID, NodeName: r.cfg.NodeName}
		note(a, instance.DataLocated{At: here})
	}
	remote := a.Previous().Allocation != 0 && a.Previous().Node != r.cfg.NodeID
	if a.Data() == instance.DataUnknown && (!remote || enter(&r.migrations, a, a)) {
		r.migrateData(a, remote)
	}
	return false
}

// migrateData gets the allocation's data in a separate goroutine and sends Migrated when done.
func (r *Loop) migrateData(a *instance.Allocation, remote bool) {
	ref, t, id := a.Ref(), r.Task(a), r.text.Format(a.ID())
	job := a.Job()
	mark := t.MovesData() && !a.Status().HasDisk
	note(a, instance.DataChanged{To: instance.DataFetching})
	ctx, cancel := context.WithCancel(r.calls)
	r.cancels[ref] = cancel
	migration := &migrate.Migration{
		Dir: r.cfg.Dir.Allocation(id), Previous: a.Previous(), Remote: remote,
		Local:     r.dirsFrom(a.Previous().Allocation, a),
		MountPath: t.EphemeralDisk.Destination, Never: !t.MovesData(),
		Forgotten: slices.ContainsFunc(r.earlierInSlot(a), func(o *instance.Allocation) bool {
			return o.ID() > a.Previous().Allocation && r.isSticky(o) && (o.EverStarted() || o.Status().HasDisk)
		}),
	}
	r.transfers.Add(1)
	r.Go(func(r *Handle) {
		defer cancel()
		progress := r.progress(ref)
		migration.Progress = func(why api.Reason) { progress(string(why)) }
		migration.Fetch = func(ctx context.Context, previous api.ID, taken bool) (io.ReadCloser, error) {
			return r.cfg.Fetch(ctx, rpc.FetchRequest{Allocation: ref.ID, Previous: previous, Copied: taken})
		}
		err := os.MkdirAll(migration.Dir, 0o700)
		if err == nil && mark {
			err = os.WriteFile(migrate.OwnerFile(migration.Dir), []byte(job), 0o600)
		}
		note := api.Reason("")
		if err == nil {
			note, err = migration.Run(ctx)
		}
		r.transfers.Add(-1)
		r.Post(func(r *Loop) {
			delete(r.cancels, ref)
			if a := r.allocs[ref.ID]; a != nil {
				r.migrated(a, instance.Migrated{Note: note, Err: err})
			}
			if remote {
				r.migrations.Leave(job)
			}
		})
	})
}

func (r *Loop) migrated(a *instance.Allocation, e instance.Migrated) {
	note(a, instance.DataChanged{To: instance.DataUnknown})
	if e.Err == nil {
		note(a, instance.DataChanged{To: instance.DataReady})
		for _, o := range r.earlierInSlot(a) {
			note(o, instance.DataTaken{})
			r.saveAllocation(o)
		}
	}
	r.Step(a, e)
}

// EndedData returns the path to a terminal allocation's sticky data. If the "taken" flag is set, it also marks the data
// as migrated so that it can be garbage collected.
func (r *Handle) EndedData(ctx context.Context, allocation api.ID, taken bool) (path, id string, err error) {
	var failure error
	err = r.PostAndWait(ctx, func(r *Loop) {
		a := r.allocs[allocation]
		id = r.text.Format(allocation)
		if a == nil || r.cfg.Dir == nil || !r.isSticky(a) {
			failure = api.Errorf(api.CodeNotFound, "node %s has no data for allocation %s", r.cfg.NodeName, id)
			return
		}
		for _, o := range r.allocs { // A successor may have taken the disk without getting to report that.
			if o.ID() > a.ID() && o.SameSlot(a) && o.Status().HasDisk && !o.DataTaken() {
				a = o
			}
		}
		if a.IsOrphan() {
			r.StopOrphans([]*instance.Allocation{a})
		}
		if !a.Ended() {
			failure = api.Errorf(api.CodeBusy, "allocation %s is still running on node %s", id, r.cfg.NodeName)
			return
		}
		if taken {
			note(a, instance.DataTaken{})
			r.saveAllocation(a)
		}
		path = migrate.DataDir(r.cfg.Dir.Allocation(r.text.Format(a.ID())))
	})
	return path, id, errors.Join(err, failure)
}
