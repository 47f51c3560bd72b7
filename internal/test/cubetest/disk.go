package cubetest

import (
	"context"
	"sync/atomic"
	"syscall"
	"time"

	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/lib/diskspace"
)

const diskSize = 100 << 30

// Disk is the one file system that a client sees. It starts empty, whatever the test's own disk looks like. Filling it
// only keeps instances from starting: the agent's files are elsewhere.
type Disk struct {
	used atomic.Int64
	// StartNeeds is how much of the disk a start takes for a moment, in percent. If it is negative, starts succeed on a
	// full disk, as they do in the blocks that are reserved for root.
	StartNeeds atomic.Int64
	// BuildCache is how many of the used bytes the engine reports as its build cache.
	BuildCache atomic.Int64
}

// Fill sets how much of the disk is used, in percent.
func (d *Disk) Fill(percent int) { d.used.Store(diskSize / 100 * int64(percent)) }

func (d *Disk) space(string) (diskspace.Space, error) {
	return diskspace.Space{Size: diskSize, Free: diskSize - d.used.Load(), InMemory: true}, nil
}

// onDisk is a driver whose engine writes to a Disk.
type onDisk struct {
	*fake.Driver
	disk *Disk
}

func (d onDisk) Start(ctx context.Context, c *driver.Config, p driver.Progress) (driver.Handle, time.Time, error) {
	if d.disk.used.Load()+diskSize/100*d.disk.StartNeeds.Load() >= diskSize {
		return driver.Handle{}, time.Time{}, syscall.ENOSPC
	}
	return d.Driver.Start(ctx, c, p)
}

func (onDisk) DataDirs(context.Context) ([]string, error) { return []string{"/"}, nil }

func (onDisk) DiskUse(context.Context) ([]driver.DiskUse, error) { return nil, nil }

func (d onDisk) BuildCacheSize(context.Context) (int64, error) { return d.disk.BuildCache.Load(), nil }
