package jobs

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"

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
	case len(sub.Directory) > 4*MaxFileName:
		return api.Errorf(api.CodeInvalid, "the name of the directory is too long")
	case len(sub.Set) > MaxFileName || strings.ContainsFunc(sub.Set, unicode.IsControl):
		return api.Errorf(api.CodeInvalid, "the name of a set must be one line of at most %d bytes", MaxFileName)
	case len(sub.Repository) > 4*MaxFileName || strings.ContainsFunc(sub.Repository, unicode.IsControl):
		return api.Errorf(api.CodeInvalid, "the name of the repository must be one line of at most %d bytes", 4*MaxFileName)
	case len(sub.More) == 0:
		return nil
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
	namespace := cmp.Or(sub.Namespace, api.DefaultNamespace)
	switch {
	case sub.Set == "":
		return ""
	case !api.PermissionsFrom(ctx).Allows(api.CapRun, namespace): // Each file names its own namespace.
		return ":" + sub.Set
	default:
		return namespace + ":" + sub.Set
	}
}

// orphans returns the running jobs of the set that are missing from the submission. It only looks in the namespaces
// of the jobs, because a variable may choose between staging and production. The caller may run jobs in those.
func orphans(ctx context.Context, snapshot *fsm.Snapshot, sub api.Submission, jobs []*api.Job) (names []string) {
	set := setOf(ctx, sub)
	if set == "" {
		return nil
	}
	submitted := map[string]bool{}
	namespaces := map[string]bool{}
	for _, j := range jobs {
		submitted[j.Name] = true
		namespaces[j.Namespace()] = true
	}
	for j := range snapshot.Jobs() {
		member := j.Set == set && j.Parent == "" && namespaces[j.Namespace()]
		if member && !j.Stopped && !submitted[j.Name] {
			names = append(names, j.Name)
		}
	}
	return names
}

// checkRenamed refuses a job that may be an orphan under a new name, and wants its route.
func checkRenamed(snapshot *fsm.Snapshot, jobs []*api.Job, orphans []string) error {
	for _, name := range orphans {
		old := snapshot.Job(name)
		for _, j := range jobs {
			why := takenRoute(j, old)
			if why != "" && j.Namespace() == old.Namespace() {
				return api.Errorf(api.CodeConflict, "job %[1]q is no longer in any file, and job %[2]q %[3]s. Keep the old name, or run 'cube task stop %[1]s' first", name, j.Name, why)
			}
		}
	}
	return nil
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
