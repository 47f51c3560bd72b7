package wording

import (
	"fmt"

	"cube/api"
)

// TagUnknown warns that a tag could not be looked up. kept is the digest that the job has instead, or "".
func TagUnknown(job, image, kept, cause string) api.Problem {
	effect := "nodes may run different code under that name"
	if kept != "" {
		effect = "it stays at " + api.ShortDigest(kept)
	}
	return JobWarning(job, fmt.Sprintf("cannot look up image %s, so %s (%s)", image, effect, foreignError(cause)), "")
}

// ImageOnlyOnNodes warns about an image that has no digest, in a cluster with several machines.
func ImageOnlyOnNodes(job, image string) api.Problem {
	return JobWarning(job, fmt.Sprintf("image %s is not from a registry, so each node runs its own copy", image),
		"To run the same code everywhere, upload it with 'cube image push'.")
}

// TagNotPinned warns about a tag that keeps running without a digest.
func TagNotPinned(job, image string) api.Problem {
	return JobWarning(job, fmt.Sprintf("job %q has no digest for image %s yet", job, image),
		"To pin it, which restarts its instances, run the file with -pull.")
}

// TagHeld warns that a tag has moved, and that the job doesn't follow it.
func TagHeld(job, image string) api.Problem {
	return JobWarning(job,
		fmt.Sprintf("a newer image exists for %s, but job %q keeps its own, because a task with data uses it",
			image, job),
		"To update it, run the file with -pull.")
}
