package api

import (
	"context"
	"io"
)

// ImageRequest is sent by a node to download an image for one of its allocations.
type ImageRequest struct {
	Node       string // set by the server, from the node's certificate
	Allocation ID
	Image      string // the image's digest
	Index      uint64 // the latest index that the node has seen
}

// ImageSource lets nodes download images from the cluster's store. Its methods return CodeForbidden unless the
// allocation is on the node and uses the image, and CodeNotFound if the allocation has ended.
type ImageSource interface {
	ImageManifest(ctx context.Context, r ImageRequest) (*ImageManifest, error)
	// OpenImageBlob streams one of the image's blobs. The caller must verify the digest and close the stream.
	// OpenImageBlob returns CodeBusy if the server is already sending too many blobs, and CodeNotFound if no server has
	// the blob.
	OpenImageBlob(ctx context.Context, r ImageRequest, digest string) (io.ReadCloser, error)
}

// BlobSet is a list of blobs in one namespace.
type BlobSet struct {
	Namespace string
	Blobs     []Blob
}

// ImagePeer is the server-to-server API of the image store.
type ImagePeer interface {
	// OpenLocalBlob streams a blob from the server's own disk, or returns CodeNotFound.
	OpenLocalBlob(ctx context.Context, namespace, digest string) (io.ReadCloser, error)
	// ReplicateBlobs fetches any missing blobs from the other servers. When it returns nil, all blobs are on disk and
	// are protected from cleanup until the push has had time to finish.
	ReplicateBlobs(ctx context.Context, set BlobSet) error
	// LeaderIndex returns an index that includes every acknowledged write. Only the leader can handle this call.
	LeaderIndex(ctx context.Context) (uint64, error)
}
