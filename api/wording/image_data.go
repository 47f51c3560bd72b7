package wording

import (
	"fmt"

	"cube/api"
)

// DiscardedData says that a change would discard what an instance wrote to its image's VOLUME, and how to prevent that.
func DiscardedData(instance, node string, d api.ImageData) string {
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
