package wording

import (
	"fmt"
	"strings"

	"cube/api"
	"cube/internal/model"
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
		"To run the same code everywhere, "+PushImageFix(job, image)+".")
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

// TagWaits warns that a tag has moved, and that a task with api.PullMissing doesn't follow it.
func TagWaits(job, image string) api.Problem {
	return JobWarning(job, fmt.Sprintf("a newer image exists for %s, but job %q keeps its own", image, job),
		"To update it, run the file with -pull.")
}

// LocalImageUnknown warns that a rebuilt image may have gone unnoticed.
func LocalImageUnknown(job, image, cause string) api.Problem {
	return JobWarning(job, fmt.Sprintf("cannot check whether image %s was rebuilt, so job %q keeps its own (%s)",
		image, job, foreignError(cause)), "")
}

// LocalImageNotPulled warns that a pull was asked for, but that the node's own image wins.
func LocalImageNotPulled(job, image, node string) api.Problem {
	return JobWarning(job, fmt.Sprintf("image %s was built or loaded on %s, so it was not pulled", image, node),
		fmt.Sprintf("If a registry has the one that you want, run 'docker pull %s' there first.", image))
}

// LocalImageOfNode says whose image a job has got, in a cluster with several machines.
func LocalImageOfNode(job, image, node string) api.Problem {
	return JobWarning(job,
		fmt.Sprintf("image %s comes from %s, so only nodes with the same image can run job %q", image, node, job),
		"To run it anywhere, "+PushImageFix(job, image)+".")
}

// MixedImagesHint says how to get the same code on every node.
const MixedImagesHint = "Upload the image with 'cube image push'. If it is in a registry, run the task file with -pull."

// MixedImages says where two copies of an image are.
func MixedImages(c *[2]model.NodeImage) string {
	return fmt.Sprintf("%.20s on %s, but %.20s on %s", api.ShortDigest(c[0].ID), c[0].Node, api.ShortDigest(c[1].ID),
		c[1].Node)
}

// MixedImagesProblem describes a version whose instances run different copies of an image.
func MixedImagesProblem(job string, c *[2]model.NodeImage) api.Problem {
	hint := MixedImagesHint
	if c[0].Node == c[1].Node {
		hint = "To run the newer one everywhere, run 'cube task restart " + job + "'."
	}
	return jobProblem(api.KindMixedImages, job, "Instances run different code",
		"Image "+c[0].Image+" is "+MixedImages(c), hint)
}

// TagMissing warns that a registry doesn't show a tag that is new to the job.
func TagMissing(job, image string) api.Problem {
	return JobWarning(job, fmt.Sprintf("cannot look up image %s: it doesn't exist, or needs a login", image),
		"Only nodes that already have it can start it.")
}

// PushImageFix says how an image gets into the store of a job's namespace.
func PushImageFix(job, image string) string {
	name, _, _ := strings.Cut(image, "@")
	return fmt.Sprintf("upload it with 'cube image push%s %s'",
		api.NamespaceFlag(string(api.RootNamespaceOf(job))), name)
}

// ImageUnresolved says why a submitter without api.CapHost can't have an image. It never depends on what nodes have.
func ImageUnresolved(job, image, cause string) string {
	return fmt.Sprintf("cannot look up image %s (%s), and a node's own images need the %s capability: check the name and the registry, or %s", api.ShortImage(image), foreignError(cause), api.CapHost, PushImageFix(job, image))
}
