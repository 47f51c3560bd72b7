package api

import (
	"path"
	"slices"
)

// ImageData says that a program has written to a VOLUME of its image that no volume block covers. The data belongs to
// the allocation, so an instance of another version or on another node starts without it.
type ImageData struct {
	Allocation ID
	Part       string `json:",omitempty"` // the sidecar; "" for the main container
	Path       string
}

// TakesOver reports whether a volume of the task would receive the data if the task replaced its allocation on node n.
// Only a new volume can, and only once the old instance has stopped writing.
func (t *Task) TakesOver(d ImageData, kind JobType, n *Node) bool {
	if t.StopsFirst(kind) == "" {
		return false
	}
	return slices.ContainsFunc(t.Volumes, func(r VolumeRequest) bool {
		v := n.Volume(r.Source)
		return path.Clean(r.Destination) == d.Path && !r.Reads() && (v == nil || v.Made != nil && v.Empty)
	})
}
