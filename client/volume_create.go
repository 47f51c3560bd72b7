package client

import (
	"fmt"
	"slices"

	"cube/api"
)

// createVolumes creates the task's own volumes if the node doesn't have them yet. It fails instead if such a volume has
// disappeared, because a program that finds an empty directory starts over and looks healthy.
func (c *Client) createVolumes(j *api.Job, t *api.Task, a *allocation) error {
	for _, v := range t.Volumes {
		if !v.Creates() || c.cfg.Volumes == nil || c.describe().Volume(v.Source) != nil {
			continue
		}
		if !a.everStarted() && !slices.Contains(a.HadVolumes, v.Source) {
			err := c.cfg.Volumes.CreateOnce(api.VolumeChange{Name: v.Source, By: "Cube",
				Namespaces: api.NamespaceList{j.Namespace()}})
			if err != nil {
				return fmt.Errorf("volume %s: %w", v.Source, err)
			}
		}
		c.registerVolumes()
		if n := c.describe(); n.Volume(v.Source) == nil {
			advice := "stop the job and run 'cube volume release"
			if j.Type.EveryNode() {
				advice = "run 'cube volume create"
			}
			return fmt.Errorf("volume %s has disappeared from the node. If its data is permanently lost, "+
				"%s -node %s %s'", v.Source, advice, n.Name, api.QualifiedName(j.Namespace(), v.Source))
		}
	}
	return nil
}

// everStarted reports whether the instance or one of its hooks has run, and may therefore have written data.
func (a *allocation) everStarted() bool {
	return a.Status.StartedAt != 0 || slices.ContainsFunc(a.Hooks, func(h allocation) bool {
		return h.Status.StartedAt != 0
	})
}
