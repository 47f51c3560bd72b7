package api

// StopsFirst returns the reason why an update must stop the old instance before starting the new one, or "" if the two
// can run side by side. An empty result does not guarantee start-first: OrderAuto still uses stop-first if there is not
// enough capacity for both instances.
func (t *Task) StopsFirst(kind JobType) Reason {
	switch {
	case kind != JobService:
		return NewReason(ReasonOrderJobType, kind)
	case t.Update.Order == OrderStartFirst:
		return ""
	case t.Update.Order == OrderStopFirst:
		return NewReason(ReasonOrderSet, "update")
	}
	// Any writable volume requires stop-first, even in multi-writer mode. Otherwise, the new instance could start on
	// another node, where the volume holds different data.
	for i := range t.Volumes {
		if v := &t.Volumes[i]; !v.Reads() {
			return NewReason(ReasonOrderVolume, v.Source)
		}
	}
	// A static port requires stop-first. The new instance could use the same port on another node, but the task's
	// address would then change with every update.
	for _, p := range t.Ports {
		if p.Static != 0 {
			return NewReason(ReasonOrderStaticPort, p.Static)
		}
	}
	switch {
	case t.Sticky():
		return NewReason(ReasonOrderStickyDisk)
	case len(t.Devices) > 0:
		return NewReason(ReasonOrderDevices)
	case t.Migrate.Order == OrderStopFirst:
		return NewReason(ReasonOrderSet, "migrate")
	case t.Disconnect.Tolerated() && !t.Disconnect.Replace:
		return NewReason(ReasonOrderNoReplace)
	case TraitsOf(t.Driver).HostNetwork && len(t.Ports) == 0:
		return NewReason(ReasonOrderHostNetwork, t.Driver)
	}
	return ""
}
