package runner

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/core/instance"
	"cube/client/driver"
	"cube/internal/model"
)

// maxRefusals is how often the machine may make a start fail although no fingerprint finds a fault.
const maxRefusals = 12

// slotVersion identifies the allocations that replace each other without a change to their job.
type slotVersion struct {
	job, task string
	slot      uint32
	version   uint64
}

// blame decides whether a failed start is the machine's fault. It only uses what was known before the start.
// Otherwise, an image that fills every disk would move from node to node forever.
type blame struct {
	slot   slotVersion
	driver api.DriverInfo
	// low is a disk on which a large image may not fit. The node is still healthy, so it can get the slot again.
	// The disk is therefore blamed only once for each slot and version; see Loop.tooLarge.
	low *api.LowDisk
}

func (r *Loop) newBlame(a *instance.Allocation, driverName string) blame {
	n := r.cfg.Node.Describe()
	b := blame{slot: slotVersion{a.Job(), a.Task(), a.Slot(), a.Version()}, driver: n.Drivers[driverName]}
	if len(n.LowDisks) == 0 {
		clear(r.tooLarge)
	} else if !r.tooLarge[b.slot] {
		b.low = &n.LowDisks[0]
	}
	return b
}

// fault describes what is wrong with the machine. It is "" if nothing is, or if the leader deals with it.
func (b blame) fault() string {
	if b.driver.Fault == "" || b.driver.Fault.Outage() {
		return ""
	}
	return b.driver.Reason
}

func (b blame) lackedRoom(err error) bool {
	return b.low != nil && strings.Contains(err.Error(), syscall.ENOSPC.Error()) // An engine's error is only text.
}

// startFailed returns the event for a failed start. If the disk was full, it blames the machine for any error, because
// a full disk causes many different ones.
func (b blame) startFailed(err error) instance.Event {
	var cause string
	switch {
	case b.driver.Fault == api.FaultFull:
		cause = b.driver.Reason
	case b.lackedRoom(err):
		cause = wording.LowDisk(*b.low)
	default:
		return instance.StartFailed{Err: err}
	}
	err = fmt.Errorf("%s: %w", cause, err)
	return instance.StartFailed{Err: &driver.StartError{Failure: model.FailureEngine, Err: err}}
}

// afterStart ends the turn, and hands an allocation back to the servers if the machine keeps it from starting.
func (r *Loop) afterStart(t *turn, result instance.Event, b blame) {
	failure, failed := result.(instance.StartFailed)
	t.end(!failed)
	if cause, ok := errors.AsType[*driver.StartError](failure.Err); !ok || cause.Failure != model.FailureEngine {
		return
	}
	r.cfg.Node.RefreshSoon()
	// Hand the allocation back at once only if the node reports a fault. Otherwise, its replacement could be placed
	// here again, in a busy loop.
	atOnce := r.cfg.Node.Describe().Drivers[t.driver.Name()].Fault != ""
	if b.lackedRoom(failure.Err) {
		r.tooLarge[b.slot] = true
		atOnce = true
	}
	m := r.find(t.ref)
	if m == nil {
		return
	}
	if atOnce || m.Refusals() >= maxRefusals {
		r.Step(r.allocs[t.ref.ID], instance.CannotStart{Ref: t.ref, Reason: reason.StartFailed.New(failure.Err)})
	}
}
