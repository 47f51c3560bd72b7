package jobs

import (
	"fmt"
	"maps"
	"slices"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
)

// limitMemory applies api.Resources.UnderQuota to the submitted jobs whose namespace has a memory quota, and says what
// it has changed. It changes the jobs themselves, so that a version shows what runs.
func limitMemory(snapshot *fsm.Snapshot, jobs []*api.Job) (warnings []api.Problem) {
	for _, j := range jobs {
		if snapshot.Quota(j.RootNamespace()).Quota.Memory == nil {
			continue
		}
		changed := map[string][]string{} // names by outcome, because most tasks get the same
		limit := func(name string, r *api.Resources) {
			if r != nil && r.UnderQuota() != *r {
				*r = r.UnderQuota()
				outcome := fmt.Sprintf("a limit of %s, and reserves %s", api.FormatMiB(r.MemoryMax),
					api.FormatMiB(r.Memory))
				changed[outcome] = append(changed[outcome], name)
			}
		}
		for _, t := range j.Tasks {
			limit(t.Name, &t.Resources)
			for i := range t.Parts {
				limit(t.Parts[i].Name+" of "+t.Name, &t.Parts[i].Resources)
			}
			if t.Release != nil {
				limit("the release step of "+t.Name, t.Release.Resources)
			}
		}
		for _, outcome := range slices.Sorted(maps.Keys(changed)) {
			const maxNames = 10
			warnings = append(warnings, wording.JobWarning(j.Name,
				fmt.Sprintf("job %q is under a memory quota, so each instance of %s has %s", j.Name,
					brief.List(changed[outcome], maxNames), outcome),
				"To choose yourself, set a memory limit and reserve at least a quarter of it."))
		}
	}
	return warnings
}
