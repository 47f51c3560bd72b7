package raftnode

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// minFree is the free space required to clear the disk-full condition. It leaves room for dozens of maximum-size
	// entries. With less headroom, the server could repeatedly win an election and then run out of space again.
	minFree = 16 << 20
	// minFreeShare is the fraction of the disk that must be free if the disk is too small for minFree.
	minFreeShare = 0.05
	// freeCheckInterval is how often to check for free space.
	freeCheckInterval = time.Second
)

// diskSpace tracks whether the disk holding raft.db is full. A server with a full disk cannot store entries, so it must
// not become leader, but it can still vote as long as it can persist its votes. All methods are safe for concurrent
// use.
type diskSpace struct {
	free    func() (free, total uint64, err error)
	logger  hclog.Logger
	wasFull atomic.Bool
	closing chan struct{} // closed when the server stops
}

func newDiskSpace(dir string, logger hclog.Logger) *diskSpace {
	return &diskSpace{logger: logger, closing: make(chan struct{}), free: func() (uint64, uint64, error) {
		var s syscall.Statfs_t
		err := syscall.Statfs(dir, &s)
		return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize), err
	}}
}

// await blocks until the disk is no longer full or the server stops.
func (d *diskSpace) await() {
	for d.full() {
		select {
		case <-time.After(freeCheckInterval):
		case <-d.closing:
			return
		}
	}
}

// isFull reports whether err indicates a full disk or an exceeded quota. It falls back to string matching because bbolt
// doesn't always wrap errors.
func isFull(err error) bool {
	return err != nil && (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) ||
		strings.Contains(err.Error(), syscall.ENOSPC.Error()))
}

// recordWrite records the result of a write.
func (d *diskSpace) recordWrite(err error) {
	switch {
	case isFull(err) && !d.wasFull.Swap(true):
		d.logger.Error(
			"the disk is full: this server cannot store log entries or become leader until space is freed. No committed data has been lost", "error", err)
	case err == nil:
		d.full() // Recheck the free space so that a message is logged if the disk is no longer full.
	}
}

// full reports whether the disk is full, rechecking free space if the disk was previously marked full.
func (d *diskSpace) full() bool {
	if !d.wasFull.Load() {
		return false
	}
	free, total, err := d.free()
	if err != nil || (free < minFree && float64(free) < minFreeShare*float64(total)) {
		return true
	}
	if d.wasFull.Swap(false) {
		d.logger.Info("disk space is available again", "free_mib", free>>20)
	}
	return false
}

// DiskFull reports whether err means that an entry couldn't be written because the leader's disk is full. Such an entry
// can't have reached any follower, since the leader writes entries locally before replicating them.
func DiskFull(err error) bool { return isFull(err) }
