package convert

import "cube/api"

// jobType returns the job type to use for the given service.
func jobType(t *tree, completes bool) api.JobType {
	switch mode := t.get("deploy").get("mode").scalar(); {
	case mode == "global-job", mode == "global" && completes:
		return api.JobSysbatch
	case mode == "global":
		return api.JobSystem
	case mode == "replicated-job" || completes:
		return api.JobBatch
	}
	return api.JobService
}

// oneShotServices returns the services that must run to completion before other services start.
func oneShotServices(services *tree) map[string]bool {
	out := map[string]bool{}
	for _, e := range services.entries {
		for _, d := range e.value.get("depends_on").pairsOf() {
			if d.value.get("condition").scalar() == "service_completed_successfully" {
				out[d.key] = true
			}
		}
	}
	return out
}
