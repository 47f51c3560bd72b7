package client

import (
	"slices"

	"cube/api"
	"cube/client/instance"
)

// orphansBlocking returns the instances that a restored state doesn't know, and that use something which the servers
// have therefore given to a: a port, a device, or a volume that only one of the two may write to.
func (r *runner) orphansBlocking(a *instance.Allocation) (orphans []*instance.Allocation) {
	volumes := r.volumesOf(a)
	if a.IsOrphan() || len(a.Ports)+len(a.Devices)+len(volumes) == 0 {
		return nil
	}
	for _, other := range r.allocs {
		if other.IsOrphan() && (anyPair(a.Ports, other.Ports, samePort) ||
			anyPair(a.Devices, other.Devices, sameDevice) || anyPair(volumes, r.volumesOf(other), rivalWriters)) {
			orphans = append(orphans, other)
		}
	}
	return orphans
}

// stopOrphans ends the grace period of the orphans.
func (r *runner) stopOrphans(orphans []*instance.Allocation) {
	for _, a := range orphans {
		if a.StopReason == "" {
			r.log.Info("stopping an instance that is not in the restored snapshot, to make way for one that is",
				"instance", api.InstanceName(a.Job, a.Task, a.Slot))
			r.handle(a, instance.Stop{Reason: api.NewReason(api.ReasonOrphan)})
		}
	}
}

func (r *runner) volumesOf(a *instance.Allocation) []api.VolumeRequest {
	if t := r.spec(a).task(a.Task); t != nil {
		return t.Volumes
	}
	return nil
}

func samePort(a, b api.PortBinding) bool { return a.Host == b.Host }

func sameDevice(a, b api.DeviceClaim) bool { return a.Type == b.Type && a.ID == b.ID }

func rivalWriters(a, b api.VolumeRequest) bool {
	return a.Source == b.Source && !a.Reads() && !b.Reads() &&
		(a.Access != api.AccessMultiWriter || b.Access != api.AccessMultiWriter)
}

func anyPair[T any](as, bs []T, match func(a, b T) bool) bool {
	return slices.ContainsFunc(as, func(a T) bool {
		return slices.ContainsFunc(bs, func(b T) bool { return match(a, b) })
	})
}
