package jobs

import (
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// allowWarnings finds the entries of allow lists that name nothing. It skips other namespaces, whose jobs the submitter
// could otherwise guess.
func allowWarnings(snapshot *fsm.Snapshot, jobs []*api.Job) (warnings []string) {
	const maxWarnings = 10
	for _, j := range jobs {
		for _, t := range j.Tasks {
			for _, p := range t.Ports {
				for _, entry := range p.Allow {
					if len(warnings) < maxWarnings && namesNothing(snapshot, j, entry) {
						warnings = append(warnings, wording.UnknownAllowEntry(j.Name, p.Label, entry))
					}
				}
			}
		}
	}
	return warnings
}

func namesNothing(snapshot *fsm.Snapshot, owner *api.Job, entry string) bool {
	name, task := api.ResolveAllowEntry(owner.Name, entry)
	if api.NamespaceOf(name) != owner.Namespace() || api.ShortName(name) == "*" {
		return false
	}
	job := snapshot.Job(name)
	return job == nil || task != "" && job.Task(task) == nil
}
