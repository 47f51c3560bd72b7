package volumestore

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/lib/dirtree"
)

// restic skips a file whose times are those in the parent snapshot. But a write leaves the times as they are if it
// follows another within one tick of the clock, or goes through a memory mapping to a page that is already dirty. After
// a flush, no page is dirty, so the first write to a file does show. A snapshot can therefore only be wrong about files
// that changed between the flush before it and its end. Touching those makes restic read them again.

// clockTick is twice the longest time for which the kernel gives out the same timestamp.
const clockTick = 20 * time.Millisecond

// secondsTick takes its place on a file system that only stores seconds.
const secondsTick = 2 * time.Second

var errUnreliableTimes = errors.New("the file times don't show all changes")

// stamping is when a file system updates a file's times for a write through a memory mapping.
type stamping int

const (
	stampsOnWrite stamping = iota // at the first write to a clean page
	stampsOnFlush                 // the latest that POSIX allows
	stampsNever
)

func stampingOf(dir string) stamping {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil {
		return stampsNever
	}
	switch uint32(fs.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC:
		return stampsOnWrite
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC, unix.FUSE_SUPER_MAGIC:
		return stampsNever
	}
	return stampsOnFlush
}

// touchChanged advances the change time, and nothing else, of the files that last changed in the given period. If it
// fails, for example because the agent doesn't own a file, restic has to read all files.
func touchChanged(ctx context.Context, dir string, from, to time.Time) error {
	var root unix.Stat_t
	if err := unix.Stat(dir, &root); err != nil {
		return errUnreliableTimes
	}
	clockAdvanced := to.Round(0).After(from) // Round(0) drops the monotonic reading, to compare wall clock times.
	if stampingOf(dir) == stampsNever || !clockAdvanced {
		return errUnreliableTimes
	}
	return dirtree.Walk(ctx, dir, func(parent int, name string, stat *unix.Stat_t) error {
		changed := time.Unix(stat.Ctim.Unix())
		tick := clockTick
		if stat.Ctim.Nsec == 0 {
			tick = secondsTick
		}
		flushed := stat.Dev == root.Dev && changed.Add(tick).Before(from)
		outsidePeriod := flushed || changed.After(to)
		if stat.Mode&unix.S_IFMT != unix.S_IFREG || outsidePeriod {
			return nil
		}
		time.Sleep(min(tick, time.Until(changed.Add(tick)))) // Within the same tick, the time would not advance.
		times := []unix.Timespec{stat.Atim, {Nsec: unix.UTIME_OMIT}}
		if err := unix.UtimesNanoAt(parent, name, times, unix.AT_SYMLINK_NOFOLLOW); err != unix.ENOENT {
			return err
		}
		return nil
	})
}

// nextTick waits for the clock that stamps files, and returns its new time. All earlier changes have an earlier time,
// and no later change has.
func nextTick() time.Time {
	var now, tick unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_REALTIME, &now) // Linux has both clocks.
	for range clockTick / time.Millisecond {
		_ = unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &tick)
		if tick.Nano() > now.Nano() {
			break
		}
		_ = unix.Nanosleep(&unix.Timespec{Nsec: 1e6}, nil)
	}
	return time.Unix(tick.Unix())
}

// isSettled reports whether a file's times will show its next change. The given device was flushed after the tick.
func isSettled(stat *unix.Stat_t, device uint64, tick time.Time) bool {
	changed := time.Unix(stat.Ctim.Unix())
	if stat.Ctim.Nsec == 0 {
		changed = changed.Add(secondsTick)
	}
	setBack := changed.After(tick.Add(baselineLife)) // The clock won't reach that time while it matters.
	return uint64(stat.Dev) == device && (changed.Before(tick) || setBack)
}
