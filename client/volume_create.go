package client

import (
	"fmt"

	"cube/api"
)

// createVolumes creates the task's own volumes if the node doesn't have them yet. The servers never place an instance
// here if it has data elsewhere, or had data here that is gone.
func (c *Client) createVolumes(j *api.Job, t *api.Task) error {
	for _, v := range t.Volumes {
		if !v.Creates() || c.cfg.Volumes == nil || c.describe().Volume(v.Source) != nil {
			continue
		}
		err := c.cfg.Volumes.CreateOnce(api.VolumeChange{Name: v.Source, By: "Cube",
			Namespaces: api.NamespaceList{j.Namespace()}})
		if err != nil {
			return fmt.Errorf("volume %s: %w", v.Source, err)
		}
		c.registerVolumes()
	}
	return nil
}
