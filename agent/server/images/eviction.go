package images

import (
	"context"
	"slices"

	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/agent/server/images/imagestore"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
)

// makeRoom evicts as few old images as are needed for a push to fit. If evicting all of them wouldn't be enough, it
// evicts none.
func (s *Service) makeRoom(ctx context.Context, push rpc.BlobSet, fits func(rpc.Eviction) bool) error {
	snapshot := s.replica.Snapshot()
	users := map[imagestore.Key]int{}
	for i := range snapshot.Images() {
		for _, b := range i.Blobs() {
			users[imagestore.Key{Namespace: i.Namespace, Digest: b.Digest}]++
		}
	}
	for _, b := range push.Blobs {
		users[imagestore.Key{Namespace: push.Namespace, Digest: b.Digest}]++
	}
	eviction := rpc.Eviction{Push: push, Freed: map[string][]string{}}
	spare := s.spareFor(snapshot, push)
	for n, i := range spare {
		for _, b := range i.Blobs() {
			key := imagestore.Key{Namespace: i.Namespace, Digest: b.Digest}
			users[key]--
			if users[key] == 0 {
				eviction.Freed[i.Namespace] = append(eviction.Freed[i.Namespace], b.Digest)
			}
		}
		if fits(eviction) {
			return s.evict(ctx, push, spare[:n+1])
		}
	}
	return nil
}

// fitsOnMajority reports whether enough of the other servers would have room. They may have less than this one.
func (s *Service) fitsOnMajority(ctx context.Context, e rpc.Eviction) bool {
	ctx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	return s.onMajority(ctx, func(ctx context.Context, p rpc.ImagePeer) error { return p.CheckRoom(ctx, e) }) == nil
}

// CheckRoom implements rpc.ImagePeer.
func (s *Service) CheckRoom(_ context.Context, e rpc.Eviction) error {
	if !s.blobs.FitsAfter(e) {
		return api.Errorf(api.CodeTooLarge, "the image store would still be full")
	}
	return nil
}

// spareFor returns the images that a push may evict, in order. Those of its own namespace come first. Of other
// namespaces, it may only evict images without tags.
func (s *Service) spareFor(snapshot *fsm.Snapshot, push rpc.BlobSet) []*api.Image {
	var own, others []*api.Image
	for _, i := range snapshot.SpareImages(s.replica.Time()) {
		if i.Namespace == push.Namespace {
			own = append(own, i)
		} else if len(i.Tags) == 0 {
			others = append(others, i)
		}
	}
	return append(own, others...)
}

// evict deletes images, and frees this server's blobs except those that the push shares with them.
func (s *Service) evict(ctx context.Context, push rpc.BlobSet, images []*api.Image) error {
	push.Blobs = slices.DeleteFunc(slices.Clone(push.Blobs), func(b api.Blob) bool {
		return !s.blobs.Has(rpc.BlobSet{Namespace: push.Namespace, Blobs: []api.Blob{b}})
	})
	if _, err := s.blobs.Lease(push); err != nil {
		return err
	}
	expire := &fsm.ExpireImages{}
	for _, i := range images {
		expire.Evict = append(expire.Evict, fsm.KeyOf(i))
	}
	if _, err := s.replica.Apply(expire, replica.LoopOrigin("images")); err != nil {
		return err
	}
	s.logger.Info("removed the images of old versions to make room", "images", len(images), "for", push.Namespace)
	return s.sweepBlobs(ctx)
}
