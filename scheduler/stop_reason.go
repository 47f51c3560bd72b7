package scheduler

import "cube/api"

// whyReplaced returns the reason for replacing an outdated instance. The reason identifies the current job version and
// who or what created that version.
func (c *reconciler) whyReplaced() api.Reason {
	by, origin := c.job.SubmittedBy, c.job.Origin
	if c.job.IsRestart() {
		return api.NewReason(api.ReasonRestartRequested, by)
	}
	if args := reasonArgs(origin, api.ReasonRolledBack); len(args) > 1 {
		// Omit the details of the rollback, since they are recorded in the deployment.
		by, origin = "", api.NewReason(api.ReasonRolledBack, args[0], args[1])
	}
	return api.NewReason(api.ReasonReplaced, c.job.Version, by, origin)
}

// whyScaledDown returns the reason for stopping instances after a task's count was reduced.
func (c *reconciler) whyScaledDown(t *api.Task) api.Reason {
	by := c.job.SubmittedBy
	if s := c.job.Scaled; s != nil {
		if args := reasonArgs(s.What, api.ReasonScaled); len(args) > 0 && args[0] == t.Name {
			by = s.By
		}
	}
	return api.NewReason(api.ReasonCountReduced, by)
}

// listReason builds a reason that lists names. The reason contains the given arguments, the total number of names, and
// then the names themselves, up to the given limit.
func listReason(code api.ReasonCode, limit int, names []string, args ...any) api.Reason {
	args = append(args, len(names))
	for _, name := range names[:min(limit, len(names))] {
		args = append(args, name)
	}
	return api.NewReason(code, args...)
}

// reasonArgs returns r's arguments if r starts with the given code, and nil otherwise.
func reasonArgs(r api.Reason, code api.ReasonCode) []string {
	if parts := api.ReasonParts(r); len(parts) > 0 && parts[0].Code == code {
		return parts[0].Args
	}
	return nil
}
