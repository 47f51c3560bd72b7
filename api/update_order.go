package api

// StopsFirst returns why an update must stop an instance of the task before it starts the new one. It returns "" if
// both may run at the same time. With OrderAuto, the scheduler still stops the old instance first if both don't fit.
func (t *Task) StopsFirst(kind JobType) Reason {
	switch {
	case kind != JobService:
		return NewReason(ReasonOrderJobType, kind)
	case t.Update.Order == OrderStartFirst:
		return ""
	case t.Update.Order == OrderStopFirst:
		return NewReason(ReasonOrderSet, "update")
	}
	// Even a multi-writer volume counts, because the new instance could start on another node, with other data.
	for i := range t.Volumes {
		if v := &t.Volumes[i]; !v.Reads() {
			return NewReason(ReasonOrderVolume, v.Source)
		}
	}
	// The port may be free on another node, but then every update would change the task's address.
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
