package wording

import (
	"fmt"
	"strings"

	"cube/api"
)

// DiscardedData says that a change would discard what an instance wrote to its image's VOLUME, and how to prevent that.
// The path is empty if the node could not be asked.
func DiscardedData(instance, node string, d api.ImageData) string {
	if d.Path == "" {
		return fmt.Sprintf("this would discard any files that %s wrote to a VOLUME of its image on node %s, which "+
			"can't be read now. To keep them, repair the node first. To discard them, use -discard-data",
			instance, node)
	}
	mount := ""
	if d.Part != "" {
		instance = "sidecar " + d.Part + " of " + instance
		mount = ", list it in the sidecar's volumes"
	}
	return fmt.Sprintf("this would discard the files that %s wrote to %.200q on node %s, which is a VOLUME of its "+
		"image. To keep them, add a new volume to the task%s and run the file: "+
		"volume \"files\" { destination = %.200q }. To discard them, use -discard-data",
		instance, d.Path, node, mount, d.Path)
}

// AlsoDiscarded continues DiscardedData with the other instances that would lose files, if there are any.
func AlsoDiscarded(instances []string) string {
	const maxNames = 10
	if len(instances) == 0 {
		return ""
	}
	text := ". That also discards the files of " + strings.Join(instances[:min(len(instances), maxNames)], ", ")
	if len(instances) > maxNames {
		text += fmt.Sprintf(" and %d more", len(instances)-maxNames)
	}
	return text
}

// ImageDataProblem describes an instance that has written to a VOLUME of its image.
func ImageDataProblem(job, instance string) api.Problem {
	return api.Problem{Kind: api.ProblemJob, Name: job, Severity: api.SeverityWarning,
		Summary: "Data is outside a volume",
		Reason:  instance + " wrote to a VOLUME of its image that no volume block covers, so it can't be backed up.",
		Hint: "To keep the files, add a new volume with that destination. To find the path, run " +
			"'docker image inspect -f {{.Config.Volumes}} IMAGE'."}
}
