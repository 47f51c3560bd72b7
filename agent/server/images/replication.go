package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"cube/agent/server/core/peers"
	"cube/agent/server/images/imagestore"
	"cube/api"
	"cube/internal/lib/share"
	"cube/internal/protocol/rpc"
)

// maxBlobCopies limits how many blobs a server copies from its peers at a time. Copies don't count as transfers,
// because two busy servers that need each other's blobs would otherwise block each other.
const maxBlobCopies = 2

func (s *Service) imagePeer(id raft.ServerID) rpc.ImagePeer {
	return rpc.NewImagePeer(s.peers.Transport(string(id)))
}

// replicateToMajority returns once a majority of the voters has all blobs. This server must have them already. The
// remaining servers copy the blobs when they see the image in the state.
func (s *Service) replicateToMajority(ctx context.Context, set rpc.BlobSet) error {
	return s.onMajority(ctx, func(ctx context.Context, p rpc.ImagePeer) error { return p.ReplicateBlobs(ctx, set) })
}

// onMajority calls the other voters. It returns once a majority of all voters has succeeded. This server counts as a
// success without a call.
func (s *Service) onMajority(ctx context.Context, call func(context.Context, rpc.ImagePeer) error) error {
	voters := slices.DeleteFunc(slices.Clone(s.replica.Servers()), func(p raft.Server) bool {
		return p.Suffrage != raft.Voter
	})
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(voters))
	for _, p := range voters {
		if string(p.ID) == s.replica.ID() {
			results <- nil
			continue
		}
		calls.Go(func() {
			err := call(ctx, s.imagePeer(p.ID))
			if err != nil {
				err = fmt.Errorf("server %s: %w", s.replica.ServerName(string(p.ID)), err)
			}
			results <- err
		})
	}
	copies := 0
	majority := len(voters)/2 + 1
	var failure error
	for range voters {
		if err := <-results; err != nil {
			failure = err
			continue
		}
		copies++
		if copies == majority {
			return ctx.Err()
		}
	}
	code := api.CodeUnavailable
	if api.CodeOf(failure) == api.CodeTooLarge {
		code = api.CodeTooLarge
	}
	return api.Errorf(code, "only %d of %d servers could store the image, but %d are needed (%v)", copies, len(voters),
		majority, failure)
}

// ReplicateBlobs implements rpc.ImagePeer.
func (s *Service) ReplicateBlobs(ctx context.Context, set rpc.BlobSet) error {
	if err := api.CheckNamespace(set.Namespace); err != nil {
		return err
	}
	for _, b := range set.Blobs {
		if err := b.Check(); err != nil {
			return err
		}
	}
	missing, err := s.leaseBlobs(ctx, set)
	if err != nil {
		return s.withAdvice(ctx, err, set.Namespace)
	}
	for _, b := range missing {
		if err := s.ensureBlob(ctx, set.Namespace, b.Blob); err != nil {
			return s.withAdvice(ctx, err, set.Namespace)
		}
	}
	return nil
}

// OpenLocalBlob implements rpc.ImagePeer.
func (s *Service) OpenLocalBlob(_ context.Context, namespace, digest string) (io.ReadCloser, error) {
	return s.blobs.OpenBlob(imagestore.Key{Namespace: namespace, Digest: digest})
}

// ensureBlob copies a blob from another server or a backup, unless it is already stored locally. The error has
// CodeNotFound only if every server and store has confirmed that it lacks the blob.
func (s *Service) ensureBlob(ctx context.Context, namespace string, b api.Blob) error {
	return s.fetchBlob(ctx, namespace, b, s.fallback)
}

func (s *Service) fetchBlob(ctx context.Context, namespace string, b api.Blob, fallback LayerSource) error {
	has := func() bool { return s.blobs.Has(rpc.BlobSet{Namespace: namespace, Blobs: []api.Blob{b}}) }
	key := namespace + "/" + b.Digest
	for {
		copied := s.copied.Wait()
		if has() {
			return nil
		}
		if s.copies.Take(key, 1, share.Each(1)) {
			break
		}
		select {
		case <-copied:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer s.copied.Notify()
	defer s.copies.Release(key, 1)
	if err := s.copiers.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.copiers.Release(1)
	s.blobs.DiscardWrongSize(namespace, b)
	var failure error
	for _, p := range s.blobSources() {
		err := s.copyBlob(ctx, p.ID, namespace, b)
		switch api.CodeOf(err) {
		case "", api.CodeTooLarge: // The copy has succeeded, or this server has no room for it.
			return err
		case api.CodeNotFound:
			continue
		default:
			failure = api.Errorf(api.CodeUnavailable, "failed to copy layer %s from server %s: %v",
				api.ShortDigest(b.Digest), s.replica.ServerName(string(p.ID)), err)
		}
	}
	err := fallback(ctx, Layer{namespace, b}, func(r io.Reader) error { return s.saveBlob(namespace, b, r) })
	if api.CodeOf(err) != api.CodeNotFound {
		return err
	}
	return cmp.Or(failure, error(api.Errorf(api.CodeNotFound,
		"no server or backup has layer %s: push the image again", api.ShortDigest(b.Digest))))
}

// blobSources returns the other servers. The leader comes first because it has every new blob and is reachable.
func (s *Service) blobSources() []raft.Server {
	others := slices.DeleteFunc(slices.Clone(s.replica.Servers()), func(p raft.Server) bool {
		return string(p.ID) == s.replica.ID()
	})
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	leader, _, _ := s.replica.LeaderInfo()
	if i := slices.IndexFunc(others, func(p raft.Server) bool { return string(p.ID) == leader.ID }); i > 0 {
		others[0], others[i] = others[i], others[0]
	}
	return others
}

func (s *Service) copyBlob(ctx context.Context, from raft.ServerID, namespace string, b api.Blob) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.imagePeer(from).OpenLocalBlob(ctx, namespace, b.Digest)
	if err != nil {
		return err
	}
	stream = imagestore.EndOnStall(stream, cancel)
	defer stream.Close()
	return s.saveBlob(namespace, b, stream)
}

func (s *Service) saveBlob(namespace string, b api.Blob, stream io.Reader) error {
	offset, err := s.blobs.Append(namespace, api.BlobUpload{Blob: b}, stream, b.Size)
	if err == nil && offset < b.Size {
		return errors.New("the layer transfer is incomplete")
	}
	return err
}

// CheckImagesWithout returns an error if removing a server could remove the last copy of a blob. It must be called on
// the leader. The leader stays in the cluster, so the removal is safe if the leader has all of the other server's
// blobs. The leader fetches missing blobs in the background, so a later attempt will succeed.
//
// A server that is down can always be removed, and so can a server that lacks the same blobs, for example after a
// restore. Gossip alone doesn't decide whether a server is down, because a firewall may block only the gossip port.
func (s *Service) CheckImagesWithout(ctx context.Context, id raft.ServerID) error {
	asked := map[imagestore.Key]bool{} // Versions of an image share most of their layers.
	for image := range s.replica.Snapshot().Images() {
		for _, b := range image.Blobs() {
			key := imagestore.Key{Namespace: image.Namespace, Digest: b.Digest}
			if asked[key] || s.blobs.Has(rpc.BlobSet{Namespace: image.Namespace, Blobs: []api.Blob{b}}) {
				continue
			}
			asked[key] = true
			has, err := s.peerHasBlob(ctx, id, key)
			if err != nil {
				peerDown := ctx.Err() == nil && !s.aliveInGossip(id)
				if peerDown {
					return nil
				}
				return api.Errorf(api.CodeConflict, "cannot check whether server %s has the last copy of an image (%v): try again", s.replica.ServerName(string(id)), err)
			}
			if has {
				return api.Errorf(api.CodeConflict, "server %s may have the last copy of image %s in namespace %s. Try again when 'cube image list' no longer shows it as incomplete, or delete the image",
					s.replica.ServerName(string(id)), api.ShortDigest(image.Digest()), image.Namespace)
			}
		}
	}
	return nil
}

func (s *Service) aliveInGossip(id raft.ServerID) bool {
	m, known := s.roster.Server(string(id))
	return known && m.Status == api.MemberAlive
}

func (s *Service) peerHasBlob(ctx context.Context, id raft.ServerID, key imagestore.Key) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	stream, err := s.imagePeer(id).OpenLocalBlob(ctx, key.Namespace, key.Digest)
	if api.CodeOf(err) == api.CodeNotFound {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	stream.Close()
	return true, nil
}
