package raftnode

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/internal/lib/diskspace"
)

const (
	// minFree is the free space required to clear the disk-full condition. It leaves room for dozens of maximum-size
	// entries. With less headroom, the server could repeatedly win an election and then run out of space again.
	minFree = 16 << 20
	// minFreeShare is the fraction of the disk that must be free if the disk is too small for minFree.
	minFreeShare = 0.05
	// freeCheckInterval is how often to check for free space.
	freeCheckInterval = time.Second
	// logReserve is enough for thousands of ordinary entries.
	logReserve = 32 << 20
)

// diskSpace tracks whether the disk holding raft.db is full. A server with a full disk cannot store entries, so it must
// not become leader, but it can still vote as long as it can persist its votes. All methods but reserve are safe
// for concurrent use.
type diskSpace struct {
	free    func() (free, total uint64, err error)
	logger  hclog.Logger
	wasFull atomic.Bool
	closing chan struct{} // closed when the server stops

	syncedDir  string // the data directory; "" if nothing is synced, so that its disk doesn't matter
	reservedAt int64  // the size of raft.db when room was last set aside
}

func newDiskSpace(dir string, logger hclog.Logger) *diskSpace {
	return &diskSpace{logger: logger, closing: make(chan struct{}), free: func() (uint64, uint64, error) {
		s, err := diskspace.Of(dir)
		return uint64(s.Free), uint64(s.Size), err
	}}
}

// reserve sets room aside behind the end of raft.db, so that the cluster keeps a leader when its disks are full. The
// commands that free space need a leader. It must only be called by the goroutine that appends to the log.
func (d *diskSpace) reserve() {
	f, err := os.OpenFile(filepath.Join(d.syncedDir, raftFile), os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == d.reservedAt {
		return
	}
	_, total, _ := d.free()
	// If the disk is full, the existing reserve must be enough for now, and the next write tries again.
	err = diskspace.Reserve(f, info.Size()+min(logReserve, int64(total/16)))
	if !isFull(err) {
		d.reservedAt = info.Size()
	}
}

// LowDisk returns what the disk with the data directory is short of, or the zero value.
func (n *Node) LowDisk() api.LowDisk {
	space, err := diskspace.Of(n.disk.syncedDir)
	if err != nil {
		return api.LowDisk{}
	}
	low := space.Shortage(api.LowDisk{})
	if low.Level != "" {
		low.Mount = diskspace.MountPoint(n.disk.syncedDir)
	}
	return low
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
	if err == nil {
		return false
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) ||
		strings.Contains(err.Error(), syscall.ENOSPC.Error())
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
	if err != nil {
		return true
	}
	if free < minFree && float64(free) < minFreeShare*float64(total) {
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
