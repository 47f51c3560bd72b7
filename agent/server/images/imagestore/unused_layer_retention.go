package imagestore

import "time"

const (
	// pushLease protects the blobs of an image that is not in the state yet. It must exceed MaxCommitTime.
	pushLease = time.Hour
	// MaxCommitTime is the maximum time allowed between calling Lease and adding the image to the state.
	MaxCommitTime = 45 * time.Minute
	// uploadLease is how long an interrupted upload can be resumed.
	uploadLease = 10 * time.Minute
	// recoveryLease protects all blobs after a restart or a restore. It gives operators time to restore the snapshot
	// that refers to them.
	recoveryLease = 24 * time.Hour
)

// grantLease protects a blob for at least the given time. The caller must hold s.mu.
func (s *Store) grantLease(b *blob, d time.Duration) {
	s.leases++
	b.lease = s.leases
	if until := time.Now().Add(d); until.After(b.until) {
		b.until = until
	}
}

// Roots lists the blobs that the replicated state references.
type Roots struct {
	Epoch uint32       // changes when a snapshot is restored
	Blobs map[Key]bool // the blobs of all images
}

// Sweep removes the blobs that have no lease and don't belong to an image. It also releases the leases on blobs that do
// belong to an image, so that deleting the image frees their space.
//
// The result of the roots callback must reflect every write acknowledged before the call. The callback is skipped if
// the store is empty. Blobs that are leased while the callback is running are left alone. Concurrent calls are
// serialized.
func (s *Store) Sweep(roots func() (Roots, error)) error {
	// If sweeps overlapped, one could release the lease on a new image's blob, and another could then remove the blob
	// because its older roots don't include that image.
	s.sweeping.Lock()
	defer s.sweeping.Unlock()
	s.mu.Lock()
	leases := s.leases
	empty := len(s.blobs) == 0
	s.mu.Unlock()
	if empty {
		return nil
	}
	began := time.Now()
	r, err := roots()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	restored := s.epoch != nil && *s.epoch != r.Epoch
	s.epoch = new(r.Epoch)
	for k, b := range s.blobs {
		if b.writing || b.lease > leases {
			continue
		}
		switch {
		case b.complete() && r.Blobs[k]:
			b.until = time.Time{}
		case b.complete() && restored:
			s.grantLease(b, recoveryLease)
		case b.until.Before(began):
			s.remove(k, b)
		}
	}
	return nil
}
