package api

import "slices"

// DefaultChecks returns the TCP checks that a task gets if it has no check of its own: one for each routed or exposed
// port, or else one for its only TCP port. They are derived on demand and never stored. Batch jobs get none.
func (t *Task) DefaultChecks(jobType JobType) (checks []Check) {
	if len(t.Checks) > 0 || jobType.Completes() {
		return nil
	}
	ports := t.tcpPorts()
	if len(ports) > 1 {
		ports = slices.DeleteFunc(ports, func(p Port) bool { return !t.publishes(p.Label) })
	}
	for _, p := range ports {
		if p.NoCheck || len(checks) == MaxChecks {
			continue
		}
		c := DefaultCheck(p.Label)
		c.Type = CheckTCP
		c.Port = p.Label
		c.Timeout = DefaultCheckTimeout
		// Nobody has said how long the program needs to start, so it gets as long as a deployment would wait.
		c.StartPeriod = max(c.StartPeriod, t.Update.HealthyDeadline)
		checks = append(checks, c)
	}
	return checks
}

// publishes reports whether a route or an exposed port leads to the port with the given label.
func (t *Task) publishes(label string) bool {
	return slices.ContainsFunc(t.Routes, func(r Route) bool { return r.Port == label }) ||
		slices.ContainsFunc(t.Exposes, func(e Expose) bool { return e.Port == label })
}

// ListensElsewhere reports whether r says that a check failed because the program listens on the wrong address or port.
func ListensElsewhere(r Reason) bool {
	parts := ReasonParts(r)
	if len(parts) > 0 && parts[0].Code == ReasonCheck && len(parts[0].Args) > 1 {
		r = parts[0].Args[1]
	}
	return IsReason(r) && HasReason(r, ReasonOtherPort, ReasonLoopbackOnly)
}
