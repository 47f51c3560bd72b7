package command

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/api/wording"
)

// awaitsHealth reports whether the task's instances take a noticeable time to become healthy. This is the case if the
// task has checks or sets min_healthy_time above the default.
func awaitsHealth(t *api.Task) bool {
	return len(t.Checks) > 0 || t.Update.MinHealthyTime > api.DefaultMinHealthyTime
}

// showsHealth reports whether a table of the task's instances needs a column for their health.
func showsHealth(t *api.Task, instances []*api.Allocation) bool {
	return t != nil && (len(t.Checks) > 0 ||
		slices.ContainsFunc(instances, func(a *api.Allocation) bool { return wording.FailsDefaultCheck(t, a) }))
}

// healthNote explains why a running instance is not healthy yet. It returns "" if there is nothing to wait for.
func healthNote(t *api.Task, a *api.Allocation) string {
	if a.Phase != api.PhaseRunning || t == nil || (!awaitsHealth(t) && !wording.FailsDefaultCheck(t, a)) {
		return ""
	}
	note := ""
	switch a.Health {
	case api.HealthHealthy:
		return ""
	case api.HealthUnhealthy:
		note = "unhealthy"
	default:
		note = "not healthy yet"
	}
	switch {
	case a.Message != "":
		note += ": " + a.Message
	case len(t.Checks) == 0:
		note += fmt.Sprintf(": must run for %s", duration(t.Update.MinHealthyTime))
	}
	return note
}

// healthOf formats a running instance's health status for display in a table.
func healthOf(a *api.Allocation) string {
	if a.Phase != api.PhaseRunning {
		return none
	}
	return a.Health.String()
}

func printChecks(s *session, checks []api.CheckStatus) {
	if len(checks) == 0 {
		return
	}
	s.section("Checks")
	t := newTable("Check", "Type", "Interval", "Status", "Last Result")
	t.colorColumn(3, s.style.state)
	for _, c := range checks {
		found := c.Message
		if found == "" && c.Health != api.HealthUnknown {
			found = "passed"
		}
		t.add(c.Name, string(c.Type), c.Every.String(), c.Health.String(), found)
	}
	s.print(t.render(s.style, 0)) // don't truncate the check output
}

// statusOf formats an instance's phase. An instance that waits between two runs is "restarting", because "pending"
// would hide a crash loop.
func statusOf(a *api.Allocation) string {
	if a.Unknown {
		return string(api.StateUnknown)
	}
	if a.Phase == api.PhasePending && a.Restarts > 0 {
		return "restarting"
	}
	return a.Phase.String()
}

// lastExit describes the instance's last exit, such as "exit code 139 (SIGSEGV)". It does not mention the memory limit
// after an OOM kill. The allocation's reserved memory includes its sidecars, so it may differ from the limit that was
// exceeded.
func lastExit(a *api.Allocation) string {
	text := api.ExitText(*a.ExitCode, a.Signal)
	if a.OOM {
		text += ", out of memory"
	}
	return text
}
