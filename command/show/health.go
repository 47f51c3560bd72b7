package show

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
)

// awaitsHealth reports whether the task's instances take a noticeable time to become healthy. This is the case if the
// task has checks or sets min_healthy_time above the default.
func awaitsHealth(t *api.Task) bool {
	return len(t.Checks) > 0 || t.Update.MinHealthyTime > api.DefaultMinHealthyTime
}

// HasHealthColumn reports whether a table of the task's instances needs a column for their health.
func HasHealthColumn(t *api.Task, instances []*api.Allocation) bool {
	if t == nil {
		return false
	}
	failsDefaultCheck := func(a *api.Allocation) bool { return wording.FailsDefaultCheck(t, a) }
	return len(t.Checks) > 0 || slices.ContainsFunc(instances, failsDefaultCheck)
}

// HealthNote explains why a running instance is not healthy yet. It returns "" if there is nothing to wait for.
func HealthNote(t *api.Task, a *api.Allocation) string {
	if a.Phase != api.PhaseRunning || t == nil {
		return ""
	}
	if !awaitsHealth(t) && !wording.FailsDefaultCheck(t, a) {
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
		note += fmt.Sprintf(": must run for %s", cli.Duration(t.Update.MinHealthyTime))
	}
	return note
}

// HealthOf formats a running instance's health status for display in a table.
func HealthOf(a *api.Allocation) string {
	if a.Phase != api.PhaseRunning {
		return cli.None
	}
	return a.Health.String()
}

// Checks prints a section with an instance's health checks, if it has any.
func Checks(s *cli.Session, checks []api.CheckStatus) {
	if len(checks) == 0 {
		return
	}
	s.Section("Checks")
	t := cli.NewTable("Check", "Type", "Interval", "Status", "Last Result")
	t.ColorColumn(3, s.Style.State)
	for _, c := range checks {
		found := c.Message
		if found == "" && c.Health != api.HealthUnknown {
			found = "passed"
		}
		t.Add(c.Name, string(c.Type), c.Every.String(), c.Health.String(), found)
	}
	s.Print(t.Render(s.Style, 0)) // don't truncate the check output
}

// StatusOf formats an instance's phase. An instance that waits between two runs is "restarting", because "pending"
// would hide a crash loop.
func StatusOf(a *api.Allocation) string {
	if a.Unknown {
		return string(api.StateUnknown)
	}
	if a.Phase == api.PhasePending && a.Restarts > 0 {
		return "restarting"
	}
	return a.Phase.String()
}

// StateOf is like StatusOf, for a list that has no room for an instance's health and desired state.
func StateOf(a *api.Allocation) string {
	switch {
	case a.Unknown || a.Phase.Terminal():
		return StatusOf(a)
	case a.Desired == api.DesiredStop:
		return "stopping"
	case a.Phase == api.PhaseRunning && a.Health == api.HealthUnhealthy:
		return "unhealthy"
	case a.Phase == api.PhaseRunning && a.Health != api.HealthHealthy:
		return "starting"
	}
	return StatusOf(a)
}

// LastExit describes the instance's last exit, such as "exit code 139 (SIGSEGV)". It does not mention the memory limit
// after an OOM kill. The allocation's reserved memory includes its sidecars, so it may differ from the limit that was
// exceeded.
func LastExit(a *api.Allocation) string {
	text := api.ExitText(*a.ExitCode, a.Signal)
	if a.OOM {
		text += ", out of memory"
	}
	return text
}
