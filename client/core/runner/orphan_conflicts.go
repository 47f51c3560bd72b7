package runner

import (
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/driver"
	"cube/internal/model"
)

// predecessorPoll is how often an allocation checks whether the one that is in its way has ended.
const predecessorPoll = 250 * time.Millisecond

// awaitsOrphan reports whether an orphan still uses something that allocation a needs: a fixed port, a device, or a
// volume that only one of the two may write to. The servers don't know the orphan, so they consider these free.
func (r *Loop) awaitsOrphan(a *instance.Allocation) bool {
	volumes := r.volumesOf(a)
	if a.IsOrphan() || len(a.Ports())+len(a.Devices())+len(volumes) == 0 {
		return false
	}
	for _, other := range r.allocs {
		if !other.IsOrphan() {
			continue
		}
		conflicts := anyPair(r.fixedPorts(a), other.Ports(), samePort) ||
			anyPair(a.Devices(), other.Devices(), sameDevice) ||
			anyPair(volumes, r.volumesOf(other), rivalWriters)
		if conflicts {
			return true
		}
	}
	return false
}

// fixedPorts returns the ports that a replacement of a would need too, or all of them if a should not be replaced.
func (r *Loop) fixedPorts(a *instance.Allocation) []api.PortBinding {
	t, p := r.Task(a), r.Policy(a)
	if t == nil || p == nil {
		return a.Ports()
	}
	untouched := a.Stage() == instance.StagePending && !a.EverStarted()
	if p.RunsOnce || !untouched {
		return a.Ports()
	}
	return slices.DeleteFunc(slices.Clone(a.Ports()), func(b api.PortBinding) bool {
		return !slices.ContainsFunc(t.Ports, func(p api.Port) bool { return p.Static == b.Host })
	})
}

// portOfOrphan returns one of a's host ports that an orphan uses, or 0.
func (r *Loop) portOfOrphan(a *instance.Allocation) int {
	if a.IsOrphan() || len(a.Ports()) == 0 {
		return 0
	}
	for _, other := range r.allocs {
		for _, b := range other.Ports() {
			if other.IsOrphan() && anyPair(a.Ports(), []api.PortBinding{b}, samePort) {
				return b.Host
			}
		}
	}
	return 0
}

// yieldPort fails a, so that the servers replace it at once with an instance that has another port.
func (r *Loop) yieldPort(a *instance.Allocation, port int) {
	r.Step(a, instance.StartFailed{Err: &driver.StartError{Failure: model.FailurePortTaken, Port: port,
		Err: fmt.Errorf("port %d is in use by an instance that is not in the restored snapshot", port)}})
}

func (r *Loop) volumesOf(a *instance.Allocation) []api.VolumeRequest {
	if t := r.Task(a); t != nil {
		return t.Mounts()
	}
	return nil
}

func samePort(a, b api.PortBinding) bool { return a.Overlaps(b) }

func sameDevice(a, b api.DeviceClaim) bool { return a.Type == b.Type && a.ID == b.ID }

func rivalWriters(a, b api.VolumeRequest) bool {
	if a.Source != b.Source {
		return false
	}
	bothWrite := !a.Reads() && !b.Reads()
	exclusive := a.OneWriter() || b.OneWriter()
	return bothWrite && exclusive
}

func anyPair[T any](as, bs []T, match func(a, b T) bool) bool {
	return slices.ContainsFunc(as, func(a T) bool {
		return slices.ContainsFunc(bs, func(b T) bool { return match(a, b) })
	})
}
