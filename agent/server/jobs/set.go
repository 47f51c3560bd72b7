package jobs

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"

	"cube/agent/server/volumes"
	"cube/api"
	"cube/fsm"
)

const maxSetFiles = 500

// checkSet validates what a submission says about its directory.
func checkSet(sub api.Submission) error {
	size := 0
	for _, f := range sub.TaskFiles() {
		size += len(f.Source) + len(f.FileName)
	}
	switch {
	case len(sub.Set) > MaxFileName || strings.ContainsFunc(sub.Set, unicode.IsControl):
		return api.Errorf(api.CodeInvalid, "the name of a set must be one line of at most %d bytes", MaxFileName)
	case len(sub.More) == 0:
	case sub.Source == "":
		return api.Errorf(api.CodeInvalid, "More needs Source, and cannot be combined with Job")
	case len(sub.More) >= maxSetFiles || size > api.MaxSourceBytes:
		return api.Errorf(api.CodeTooLarge, "a directory can have %d task files with %d bytes in all: split it",
			maxSetFiles, api.MaxSourceBytes)
	}
	return nil
}

// setOf returns the value for api.Job.Set. Staging and production may come from one directory, but are two sets.
// A caller can't join the sets of a namespace in which it may not run jobs.
func setOf(ctx context.Context, sub api.Submission) string {
	switch namespace := cmp.Or(sub.Namespace, api.DefaultNamespace); {
	case sub.Set == "":
		return ""
	case !api.PermissionsFrom(ctx).Allows(api.CapRun, namespace): // Each file names its own namespace.
		return ":" + sub.Set
	default:
		return namespace + ":" + sub.Set
	}
}

// orphans returns the running members of the submission's set that it lacks, as far as the caller could stop them.
func orphans(ctx context.Context, snapshot *fsm.Snapshot, sub api.Submission, jobs []*api.Job) (names []string) {
	set := setOf(ctx, sub)
	if set == "" {
		return nil
	}
	for j := range snapshot.Jobs() {
		if j.Set == set && !j.Stopped && j.Parent == "" && api.PermissionsFrom(ctx).Allows(api.CapRun, j.Namespace()) &&
			!slices.ContainsFunc(jobs, func(o *api.Job) bool { return o.Name == j.Name }) {
			names = append(names, j.Name)
		}
	}
	return names
}

// checkRenamed refuses a job that may be an orphan under a new name: it wants its route, or would start without its
// data. Once the orphan is stopped, the usual question about the volumes that it has left follows.
func checkRenamed(snapshot *fsm.Snapshot, jobs []*api.Job, orphans []string) error {
	for _, name := range orphans {
		old := snapshot.Job(name)
		for _, j := range jobs {
			why := cmp.Or(replacedData(old, freshPaths(snapshot, j)), takenRoute(j, old))
			if why != "" && j.Namespace() == old.Namespace() {
				return api.Errorf(api.CodeConflict, "job %[1]q is no longer in any file, and job %[2]q %[3]s. Keep the old name, or run 'cube task stop %[1]s' first", name, j.Name, why)
			}
		}
	}
	return nil
}

// freshPaths returns where j would mount storage that is new to it.
func freshPaths(snapshot *fsm.Snapshot, j *api.Job) map[string]bool {
	fresh := map[string]bool{}
	for _, v := range volumes.ToCreate(snapshot, j) {
		for _, r := range j.Task(v.Task).Volumes {
			fresh[r.Destination] = fresh[r.Destination] || r.Source == v.Name
		}
	}
	for _, t := range j.Tasks {
		if snapshot.Job(j.Name) != nil {
			break
		}
		for _, r := range t.Mounts() { // Of a host volume, it would get another node's directory.
			fresh[r.Destination] = fresh[r.Destination] || r.Access == api.AccessSingleWriter
		}
	}
	return fresh
}

// replacedData says which data the old job has at one of the fresh paths, or returns "".
func replacedData(old *api.Job, fresh map[string]bool) string {
	for _, t := range old.Tasks {
		for _, v := range t.Volumes {
			if !v.Reads() && fresh[v.Destination] {
				return "would start without its data in volume " + v.Source
			}
		}
	}
	return ""
}

func takenRoute(j, old *api.Job) string {
	held := old.RouteClaims()
	for _, c := range j.RouteClaims() {
		if slices.ContainsFunc(held, func(o api.RouteClaim) bool { return o.Name == c.Name }) {
			return "wants its route " + c.Name
		}
	}
	return ""
}
