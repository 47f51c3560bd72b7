package server

import (
	"context"

	"github.com/hashicorp/raft"

	"cube/api"
)

// checkImagesWithout returns an error if removing a server could remove the last copy of a blob. It must be called on
// the leader. The leader stays in the cluster, so the removal is safe if the leader has all of the other server's
// blobs. The leader fetches missing blobs in the background, so a later attempt will succeed.
//
// A failed server can always be removed, and so can a server that is missing the same blobs as the leader, for example
// after a restore.
func (s *Server) checkImagesWithout(ctx context.Context, id raft.ServerID) error {
	if m, known := s.roster.Server(string(id)); !known || m.Status != api.MemberAlive {
		return nil
	}
	for image := range s.machine.Snapshot().Images() {
		for _, b := range image.Blobs() {
			if s.blobs.Has(api.BlobSet{Namespace: image.Namespace, Blobs: []api.Blob{b}}) {
				continue
			}
			switch has, err := s.peerHasBlob(ctx, id, image.Namespace, b); {
			case err != nil:
				return api.Errorf(api.CodeConflict, "cannot check whether server %s has the last copy of an image "+
					"(%v): try again", s.serverName(string(id)), err)
			case has:
				return api.Errorf(api.CodeConflict, "server %s may have the last copy of image %s in namespace %s. "+
					"Try again when 'cube image list' no longer shows it as incomplete, or delete the image",
					s.serverName(string(id)), api.ShortDigest(image.Digest()), image.Namespace)
			}
		}
	}
	return nil
}

func (s *Server) peerHasBlob(ctx context.Context, id raft.ServerID, namespace string, b api.Blob) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, peerCallTimeout)
	defer cancel()
	stream, err := s.imagePeer(id).OpenLocalBlob(ctx, namespace, b.Digest)
	if api.CodeOf(err) == api.CodeNotFound {
		return false, nil
	} else if err != nil {
		return false, err
	}
	stream.Close()
	return true, nil
}
