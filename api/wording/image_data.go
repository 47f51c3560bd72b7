package wording

import (
	"fmt"

	"cube/api"
)

// discardedImageData describes an api.LossImageData. The path is empty if the node could not be asked.
func discardedImageData(l *api.Loss) string {
	instance, mount := l.Data.Instance, ""
	if l.Path == "" {
		return fmt.Sprintf("this would discard any files that %s wrote to a VOLUME of its image on node %s, which can't be read now. To keep them, repair the node first", instance, l.Data.NodeName)
	}
	if l.Part != "" {
		instance = "sidecar " + l.Part + " of " + instance
		mount = ", list it in the sidecar's volumes"
	}
	return fmt.Sprintf("this would discard the files that %s wrote to %.200q on node %s, which is a VOLUME of its image. To keep them, mount a new volume at that path%s and run the file. In a task file: volume \"files\" { destination = %.200q }", instance, l.Path, l.Data.NodeName, mount, l.Path)
}

// ImageDataProblem describes an instance that has written to a VOLUME of its image.
func ImageDataProblem(job, instance string) api.Problem {
	return api.Problem{Kind: api.ProblemJob, Name: job, Severity: api.SeverityWarning,
		Summary: "Data is outside a volume",
		Reason:  instance + " wrote to a VOLUME of its image that no volume block covers, so it can't be backed up.",
		Hint:    "To keep the files, add a new volume with that destination. To find the path, run 'docker image inspect -f {{.Config.Volumes}} IMAGE'."}
}
