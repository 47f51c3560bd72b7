package images

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/agent/server/images/imagestore"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

const (
	// imageCheckInterval is how often a server looks for expired images and blobs, and for missing blobs.
	imageCheckInterval = 5 * time.Minute
	// imageRetryInterval is used instead after a failure, which usually means that another server is down.
	imageRetryInterval = 30 * time.Second
)

// Maintain keeps this server's blobs in sync with the image table until ctx is done.
func (s *Service) Maintain(ctx context.Context) error {
	logged := ""
	for ctx.Err() == nil {
		changed := s.replica.Watch(fsm.WatchKey{Table: fsm.TableImages})
		wait := imageCheckInterval
		s.expireImages()
		if err := s.sweepBlobs(ctx); err != nil {
			s.logger.Debug("cannot remove unused image layers yet", "error", err)
			wait = imageRetryInterval
		}
		if err := s.repairBlobs(ctx); err != nil && ctx.Err() == nil {
			if err.Error() != logged {
				s.logger.Warn("failed to fetch missing image layers", "error", err)
			}
			logged = err.Error()
			wait = imageRetryInterval
		}
		signal.Wait(ctx, changed, time.Now().Add(wait))
	}
	return nil
}

// expireImages deletes images that are no longer needed. It is a no-op on followers.
func (s *Service) expireImages() {
	if s.replica.Leadership() == nil || len(s.replica.Snapshot().ExpiredImages(s.replica.Time())) == 0 {
		return
	}
	_, err := s.replica.Apply(&fsm.ExpireImages{}, replica.LoopOrigin("images"))
	if err != nil && !replica.LostLeadership(err) {
		s.logger.Warn("failed to delete expired images", "error", err)
	}
}

// repairBlobs fetches missing blobs from other servers. It tries all images and returns the last error.
func (s *Service) repairBlobs(ctx context.Context) (failure error) {
	var missing []rpc.BlobSet
	for i := range s.replica.Snapshot().Images() {
		if set := blobsOf(i); !s.blobs.Has(set) {
			missing = append(missing, set)
		}
	}
	for _, set := range missing {
		for _, b := range set.Blobs {
			if err := s.ensureBlob(ctx, set.Namespace, b); err != nil {
				failure = err
				break
			}
		}
	}
	return failure
}

// leaseBlobs is like Store.Lease, but removes unused blobs before it reports that the store is full.
func (s *Service) leaseBlobs(ctx context.Context, set rpc.BlobSet) ([]api.BlobUpload, error) {
	missing, err := s.blobs.Lease(set)
	if api.CodeOf(err) == api.CodeTooLarge && s.sweepBlobs(ctx) == nil {
		return s.blobs.Lease(set)
	}
	return missing, err
}

// sweepBlobs removes unused blobs. It first catches up with the leader, because a stale state may be missing an image
// whose replication this server has already acknowledged.
func (s *Service) sweepBlobs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, replica.LeaderWait+peers.CallTimeout)
	defer cancel()
	return s.blobs.Sweep(func() (imagestore.Roots, error) {
		index, err := replica.CallLeader(ctx, s.replica, replica.NotWritten,
			func() (uint64, error) { return s.LeaderIndex(ctx) },
			func(ctx context.Context, leader string) (uint64, error) {
				return s.imagePeer(raft.ServerID(leader)).LeaderIndex(ctx)
			})
		if err == nil {
			err = s.replica.AwaitIndex(ctx, index)
		}
		snapshot := s.replica.Snapshot()
		roots := imagestore.Roots{Epoch: snapshot.Epoch(), Blobs: map[imagestore.Key]bool{}}
		for i := range snapshot.Images() {
			for _, b := range i.Blobs() {
				roots.Blobs[imagestore.Key{Namespace: i.Namespace, Digest: b.Digest}] = true
			}
		}
		return roots, err
	})
}

// LeaderIndex implements rpc.ImagePeer.
func (s *Service) LeaderIndex(ctx context.Context) (uint64, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return 0, err
	}
	index := s.replica.Snapshot().Index()
	return index, s.replica.VerifyLeadership(ctx, l)
}
