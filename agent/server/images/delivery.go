package images

import (
	"context"
	"io"
	"slices"

	"cube/agent/server/core/view"
	"cube/agent/server/images/imagestore"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
)

// assignedImage returns the requested image if the node needs it for one of its live allocations. The image is looked
// up in the allocation's namespace, so a digest alone doesn't grant access.
func (s *Service) assignedImage(ctx context.Context, r rpc.ImageRequest) (*api.Image, error) {
	if err := s.replica.AwaitIndex(ctx, r.Index); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	row, ok := snapshot.Row(r.Allocation)
	endedOnNode := row.Node == r.Node && !row.Live()
	if !ok || endedOnNode {
		return nil, api.Errorf(api.CodeNotFound, "the instance is no longer running")
	}
	t := view.TaskOf(snapshot, &row)
	if row.Node != r.Node || t == nil {
		return nil, notAssigned()
	}
	if !slices.Contains(t.ImageDigests(), r.Image) && !snapshot.Job(row.Job).Rehearsal().HasSeed(r.Image) {
		return nil, notAssigned()
	}
	image := snapshot.Image(fsm.ImageKey{Namespace: api.RootNamespaceOf(row.Job), Digest: r.Image})
	if image == nil {
		return nil, notAssigned()
	}
	return image, nil
}

func notAssigned() error {
	return api.Errorf(api.CodeForbidden, "a node can only download the images of its own instances")
}

// ImageManifest implements rpc.ImageSource.
func (s *Service) ImageManifest(ctx context.Context, r rpc.ImageRequest) (*api.ImageManifest, error) {
	image, err := s.assignedImage(ctx, r)
	if err != nil {
		return nil, err
	}
	return &image.ImageManifest, nil
}

// OpenImageBlob implements rpc.ImageSource. A missing blob is first fetched from another server.
func (s *Service) OpenImageBlob(ctx context.Context, r rpc.ImageRequest, digest string) (io.ReadCloser, error) {
	image, err := s.assignedImage(ctx, r)
	if err != nil {
		return nil, err
	}
	blobs := image.Blobs()
	i := slices.IndexFunc(blobs, func(b api.Blob) bool { return b.Digest == digest })
	if i < 0 {
		return nil, notAssigned()
	}
	if err := s.ensureBlob(ctx, image.Namespace, blobs[i]); err != nil {
		return nil, err
	}
	end, err := s.transfers.Begin(ctx, "node/"+r.Node)
	if err != nil {
		return nil, err
	}
	stream, err := s.blobs.OpenBlob(imagestore.Key{Namespace: image.Namespace, Digest: digest})
	if err != nil {
		end()
		// If the file was just removed, it is fetched again when the node retries.
		return nil, api.Errorf(api.CodeUnavailable, "server %s cannot read the image: %v", s.replica.Name(), err)
	}
	return imagestore.EndOnStall(stream, end), nil
}
