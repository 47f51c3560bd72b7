package server

import (
	"slices"
	"strings"

	"cube/api"
	"cube/fsm"
)

// imageChecks assigns image registry lookups to nodes.
type imageChecks struct {
	byNode  map[string][]api.JobImage
	omitted int // images skipped because all eligible nodes had reached their limit
}

// assignImageChecks picks one node for each image and namespace. The node must be running the image. Such a node has
// the right registry login, and learns nothing about jobs that run elsewhere.
func assignImageChecks(snapshot *fsm.Snapshot, reachable func(node string) bool) imageChecks {
	type use struct{ image, namespace string }
	out, assigned := imageChecks{byNode: map[string][]api.JobImage{}}, map[use]bool{}
	for j := range snapshot.Jobs() {
		for row := range snapshot.JobRows(j.Name) {
			t := j.Task(row.Task)
			if t == nil || row.Phase != api.PhaseRunning || row.Desired != api.DesiredRun || row.Version != j.Version {
				continue
			}
			for _, image := range fixedImages(t) {
				key := use{image, api.NamespaceOf(j.Name)}
				if assigned[key] || !reachable(row.Node) {
					continue
				}
				if assigned[key] = len(out.byNode[row.Node]) < api.MaxImageChecks; assigned[key] {
					out.byNode[row.Node] = append(out.byNode[row.Node], api.JobImage{Image: image, Job: j.Name})
				}
			}
		}
	}
	for _, ok := range assigned {
		if !ok {
			out.omitted++
		}
	}
	return out
}

// fixedImages returns the images of a task, its sidecars and its hooks. It omits images that differ between nodes or
// come from the cluster's own store.
func fixedImages(t *api.Task) []string {
	images := []string{t.Image}
	for i := range t.Parts {
		images = append(images, t.Parts[i].ImageIn(t))
	}
	return slices.DeleteFunc(images, func(name string) bool {
		return name == "" || strings.Contains(name, "${") || api.IsClusterImage(name)
	})
}
