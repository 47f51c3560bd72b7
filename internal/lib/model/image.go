package model

import (
	"path"
	"slices"

	"cube/api"
)

// ImageVolumeUse is what a node last saw in those VOLUMEs of an instance's images that no volume block covers.
type ImageVolumeUse uint8

const (
	ImageVolumesNone      ImageVolumeUse = iota // there are none, or the instance belongs to a batch job
	ImageVolumesUnchecked                       // the node has not looked into them yet
	ImageVolumesUnused                          // they only had the image's own files
	ImageVolumesWritten                         // the instance has ImageData
)

// Pins reports whether stopping the instance may lose data, so that only a user may decide to.
func (u ImageVolumeUse) Pins() bool { return u == ImageVolumesUnchecked || u == ImageVolumesWritten }

// LeftImageData reports whether the instance has failed, and has ImageData that a retry on its node would get.
func (r *AllocationRow) LeftImageData() bool {
	return r.ImageVolumes == ImageVolumesWritten && r.Phase == api.PhaseFailed && r.Desired == api.DesiredRun &&
		r.NodeOrdinal >= 0
}

// ImageData says that a program has written to a VOLUME of its image that no volume block covers. The data belongs to
// the allocation, so an instance of another version or on another node starts without it.
type ImageData struct {
	Allocation api.ID
	Part       string `json:",omitempty"` // the sidecar; "" for the main container
	Path       string
}

// TakesOver reports whether a volume of the task would receive the data if the task replaced its allocation on node n.
// Only a new volume can, and only once the old instance has stopped writing.
func TakesOver(t *api.Task, d ImageData, kind api.JobType, n *api.Node) bool {
	if t.StopsFirst(kind) == "" {
		return false
	}
	return slices.ContainsFunc(t.Volumes, func(r api.VolumeRequest) bool {
		v := n.Volume(r.Source)
		return path.Clean(r.Destination) == d.Path && !r.Reads() && r.CopiesImage() &&
			(v == nil || (v.Made != nil && v.Empty))
	})
}
