package wording

import (
	"fmt"
	"strings"

	"cube/api"
	"cube/api/reason"
)

// logIn says how a node gets a login for a registry. The result has no capital and no period.
func logIn(registry, node string) string {
	command := "docker login"
	if registry != "docker.io" && registry != "" {
		command += " " + registry
	}
	return fmt.Sprintf("run '%s' on %s as the agent's user", command, node)
}

// deniedInstancesProblem describes instances that wait for a login. Registries also deny images that don't exist.
func deniedInstancesProblem(f *FailingInstances, t *api.Task, retrying string) api.Problem {
	registry, detail := api.ImageRegistry(t.Image), retrying
	if named, _, ok := reason.LogIn.Parse(reason.Only(f.Status.Message, reason.LogIn)); ok {
		registry = named // The image may be that of a sidecar or a hook.
		detail = Reason(reason.Without(f.Status.Message, reason.LogIn))
	}
	return f.cannotStart("cannot pull the image", "cannot start", detail,
		"Check the image's name. If it is right, "+logIn(registry, f.Node)+".")
}

// ImageDeniedProblem says that a registry would not let a node pull one of a job's images. mayLogIn is whether the
// job's namespace may use the node's login. The ID is the same for all images that one login would fix.
func ImageDeniedProblem(n *api.Node, job, image string, mayLogIn bool) api.Problem {
	registry, namespace := api.ImageRegistry(image), api.RootNamespaceOf(job)
	name, _, _ := strings.Cut(image, "@")
	hint := "To fix it, " + logIn(registry, n.Name) + "."
	if !mayLogIn {
		hint += fmt.Sprintf(" Also add namespace %s to a registry block for %s in that agent's configuration.",
			namespace, registry)
	}
	return rated(api.Problem{
		ID:     fmt.Sprintf("%s/%s/%s/%s", api.KindImageDenied, n.ID, registry, namespace),
		Kind:   api.KindImageDenied,
		Object: api.ProblemNode, Name: n.Name, NodeID: n.ID, Job: job,
		Summary: "Node cannot pull from " + registry,
		Reason: fmt.Sprintf("The registry denies it the image %s, so job %s can't start there, for example when another node fails.",
			name, job),
		Hint: hint,
	})
}
