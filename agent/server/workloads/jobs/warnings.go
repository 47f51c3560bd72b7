package jobs

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"

	"cube/agent/server/images"
	"cube/agent/server/storage/volumes"
	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
)

// warnings finds what is valid in a submission, but probably a mistake. It only looks at the state before the write, so
// a plan and the submission itself get the same answer. A rule that needs no cluster goes into wording.FileWarnings.
func warnings(before *fsm.Snapshot, jobs []*api.Job, pins images.TagPins) []api.Problem {
	found := slices.Concat(wording.FileWarnings(jobs), allowWarnings(before, jobs), pins.Warnings)
	for _, j := range jobs {
		current := before.Job(j.Name)
		found = append(found, slices.Concat(
			wording.ScaleWarnings(before.Versions(j.Name), j, "file"),
			wording.StartOverWarnings(current, j),
			wording.LabelWarnings(current, j),
			wording.MovedPasswords(current, j),
			envFileWarnings(current, j),
			lostSecretFiles(current, j),
			outdatedSecrets(before, j),
			volumes.SameNameNotices(before, j),
			volumes.OtherWriters(before, j),
		)...)
	}
	return withoutRepeats(found)
}

func withoutRepeats(found []api.Problem) []api.Problem {
	seen := map[string]bool{}
	return slices.DeleteFunc(found, func(p api.Problem) bool {
		repeated := seen[p.Summary]
		seen[p.Summary] = true
		return repeated
	})
}

// maxWarnings limits each kind of warning about the names in a file.
const maxWarnings = 10

// allowWarnings finds the entries of allow lists that name nothing. It skips other namespaces, whose jobs the submitter
// may not see.
func allowWarnings(before *fsm.Snapshot, jobs []*api.Job) (found []api.Problem) {
	submitted := map[string]*api.Job{}
	for _, j := range jobs {
		submitted[j.Name] = j
	}
	namesNothing := func(owner *api.Job, entry string) bool {
		name, task := api.ResolveAllowEntry(owner.Name, entry)
		if api.NamespaceOf(name) != owner.Namespace() || api.ShortName(name) == "*" {
			return false
		}
		job := cmp.Or(submitted[name], before.Job(name))
		if job == nil {
			return true
		}
		return task != "" && job.Task(task) == nil
	}
	for _, j := range jobs {
		for _, t := range j.Tasks {
			for _, p := range t.Ports {
				for _, entry := range p.Allow {
					if len(found) < maxWarnings && namesNothing(j, entry) {
						found = append(found, wording.UnknownAllowEntry(j.Name, p.Label, entry))
					}
				}
			}
		}
	}
	return found
}

// closedPortWarnings finds the tasks that have the address of another job's task, which would refuse them. A nightly
// job would otherwise only find out at night. Like allowWarnings, it skips other namespaces.
func closedPortWarnings(before *fsm.Snapshot, jobs []*api.Job) (found []api.Problem) {
	submitted := map[string]*api.Job{}
	for _, j := range jobs {
		submitted[j.Name] = j
	}
	for _, j := range jobs {
		for _, t := range j.Tasks {
			caller := api.SlotName{Job: j.Name, Task: t.Name}
			for _, m := range t.ServicesInEnv() {
				target, _ := fsm.ParseServiceName(m.Name)
				owner := cmp.Or(submitted[target.Job], before.Job(target.Job))
				if owner == nil || owner.Name == j.Name || owner.Namespace() != j.Namespace() {
					continue
				}
				_, callee := target.In(owner)
				if callee != nil && len(found) < maxWarnings && isClosedTo(caller, owner, callee, m.Port) {
					found = append(found, wording.ClosedTaskWarning(caller, owner, callee))
				}
			}
		}
	}
	return withoutRepeats(found)
}

// isClosedTo reports whether a task has no port with the number that the caller may use. 0 stands for any number.
func isClosedTo(caller api.SlotName, j *api.Job, t *api.Task, number int) bool {
	return !slices.ContainsFunc(t.Ports, func(p api.Port) bool {
		matches := number == 0 || p.ServicePort() == 0 || p.Count > 1 || p.ServicePort() == number
		return matches && !j.IsLocalOnly(p) && p.Allow.Allows(j.Name, caller)
	})
}

// envFileWarnings says where values came from, if the submitter may expect otherwise.
func envFileWarnings(current, j *api.Job) (found []api.Problem) {
	files := envFiles(j)
	for i, f := range files {
		if !f.Missing {
			continue
		}
		withheld := f.Optional && path.Base(f.Path) == ".env"
		if !withheld {
			if len(f.Keys) > 0 {
				found = append(found, wording.JobWarning(j.Name,
					fmt.Sprintf("%s not found, so job %q keeps its current values", f.Path, j.Name), ""))
			}
			continue
		}
		own := files[i+1] // See jobspec.EnvFileNames.
		ownIsEmpty := own.Missing && len(own.Keys) == 0
		if len(f.Keys) > 0 {
			found = append(found, wording.JobWarning(j.Name,
				fmt.Sprintf("job %q keeps the values that it once got from %s: %s", j.Name, f.Path, brief.List(f.Keys, 5)),
				"That file is for the default namespace, so changes in it don't arrive. Set them in "+own.Path+"."))
		} else if ownIsEmpty || (current == nil && !own.Missing) {
			found = append(found, wording.JobWarning(j.Name,
				fmt.Sprintf("job %q gets no values from %s, which is for the default namespace", j.Name, f.Path),
				"Put all that it needs into "+own.Path+"."))
		}
	}
	return found
}

// outdatedSecrets finds the secrets that stay at an older value, because the job was rolled back from the latest one.
func outdatedSecrets(before *fsm.Snapshot, j *api.Job) (found []api.Problem) {
	pinned, err := before.PinSecrets(j)
	if err != nil {
		return nil // The submission fails with this error.
	}
	versions := pinned.SecretVersions()
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		if c, err := before.Secret(name); err == nil && versions[name] != c.Last {
			found = append(found, wording.JobWarning(j.Name,
				fmt.Sprintf("using an earlier value of secret %q, because the current value was rolled back", name),
				"To try again, run 'cube secret set "+name+"'."))
		}
	}
	return found
}
