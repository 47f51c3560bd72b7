package jobs

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
)

// checkRestrictions refuses a submission that opens a restricted route or exposed port without consent; see
// api.Submission.DropRestrictions. A revert keeps the restrictions by itself.
func checkRestrictions(before *fsm.Snapshot, a *admission) error {
	if a.sub == nil || a.sub.DropRestrictions {
		return nil
	}
	// Compare the jobs as a whole, because a route may move from one to another.
	was, is := &api.Job{}, &api.Job{}
	for _, j := range a.jobs {
		if current := before.Job(j.Name); current != nil {
			was.Tasks = append(was.Tasks, current.Tasks...)
		}
		is.Tasks = append(is.Tasks, j.Tasks...)
	}
	lost := openedExposes(was, is)
	hasPrivateRoute := func(t *api.Task) bool {
		return slices.ContainsFunc(t.Routes, func(r api.Route) bool { return r.Private() })
	}
	if slices.ContainsFunc(was.Tasks, hasPrivateRoute) { // The comparison is slow for many routes.
		for _, pattern := range was.RestrictionsMissingIn(is) {
			lost = append(lost, wording.LostRestriction(pattern))
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return api.Errorf(api.CodeConflict, "%s. Put that back into the file, or run with -drop-restrictions",
		brief.List(lost, 5))
}

// openedExposes describes the exposed ports that only admitted some networks, and now admit all.
func openedExposes(was, is *api.Job) (opened []string) {
	restricted := map[string]bool{}
	for _, t := range was.Tasks {
		for _, e := range t.Exposes {
			restricted[e.Name(t)] = !e.AdmitsAll()
		}
	}
	for _, t := range is.Tasks {
		for _, e := range t.Exposes {
			if restricted[e.Name(t)] && e.AdmitsAll() {
				opened = append(opened, fmt.Sprintf("exposed port %s loses its 'from' setting", e.Name(t)))
			}
		}
	}
	return opened
}
