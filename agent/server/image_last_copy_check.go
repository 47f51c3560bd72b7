package server

import (
	"context"

	"github.com/hashicorp/raft"

	"cube/agent/server/imagestore"
	"cube/api"
)

// checkImagesWithout returns an error if removing a server could remove the last copy of a blob. It must be called on
// the leader. The leader stays in the cluster, so the removal is safe if the leader has all of the other server's
// blobs. The leader fetches missing blobs in the background, so a later attempt will succeed.
//
// A server that is down can always be removed, and so can a server that lacks the same blobs, for example after a
// restore. Gossip alone doesn't decide whether a server is down, because a firewall may block only the gossip port.
func (s *Server) checkImagesWithout(ctx context.Context, id raft.ServerID) error {
	asked := map[imagestore.Key]bool{} // Versions of an image share most of their layers.
	for image := range s.machine.Snapshot().Images() {
		for _, b := range image.Blobs() {
			key := imagestore.Key{Namespace: image.Namespace, Digest: b.Digest}
			if asked[key] || s.blobs.Has(api.BlobSet{Namespace: image.Namespace, Blobs: []api.Blob{b}}) {
				continue
			}
			asked[key] = true
			switch has, err := s.peerHasBlob(ctx, id, key); {
			case err != nil && ctx.Err() == nil && !s.aliveInGossip(id):
				return nil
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

func (s *Server) aliveInGossip(id raft.ServerID) bool {
	m, known := s.roster.Server(string(id))
	return known && m.Status == api.MemberAlive
}

func (s *Server) peerHasBlob(ctx context.Context, id raft.ServerID, key imagestore.Key) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, peerCallTimeout)
	defer cancel()
	stream, err := s.imagePeer(id).OpenLocalBlob(ctx, key.Namespace, key.Digest)
	if api.CodeOf(err) == api.CodeNotFound {
		return false, nil
	} else if err != nil {
		return false, err
	}
	stream.Close()
	return true, nil
}
