package driver

import "context"

// ImageUse is an image that a task refers to.
type ImageUse struct {
	Name    string
	Written string // the name in the task file, which may contain runtime variables
	Part    string // the sidecar or hook for error messages, such as "sidecar proxy"; "" for the instance itself
}

// Image is an image that a driver has pulled.
type Image struct {
	ID    string
	Names []string // all names by which jobs can refer to it, in the form of api.CanonicalImage
}

// ImageStore is implemented by drivers that pull images.
type ImageStore interface {
	// UnusedImages returns the images that the driver has pulled and that nothing on the machine uses.
	UnusedImages(ctx context.Context) ([]Image, error)
	// RemoveImage removes an image if it is still unused.
	RemoveImage(ctx context.Context, id string) error
}
