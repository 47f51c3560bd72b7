// Package imagegc removes the images and artifacts that no job version needs.
package imagegc

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/client/driver"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// Config holds what a Collector needs.
type Config struct {
	Log      hclog.Logger
	Interval time.Duration // how often to ask a server
	// Needed asks the current server which of the images a job version still uses.
	Needed func(ctx context.Context, images []string) (*rpc.ImageAnswer, error)
}

// Collector removes unused images. It is safe for concurrent use.
type Collector struct {
	cfg Config
}

// New returns a Collector.
func New(cfg Config) *Collector {
	return &Collector{cfg: cfg}
}

const (
	// imageScans is the number of times the client scans for unused images in each Config.Interval. Only one of
	// these scans queries a server, unless the disk is almost full.
	imageScans        = 10
	imageQueryTimeout = 30 * time.Second
	// imageDiskThreshold is the disk usage at which unneeded images are removed immediately. It is the kubelet's
	// default, and leaves room to pull another image.
	imageDiskThreshold = 0.85
)

// Run garbage collects images until ctx is done. An image is only removed once two consecutive server queries
// confirm that no retained job version references it. This gives users time to resubmit a purged job. If the
// disk is almost full, one query is enough, and the oldest versions give up their images too.
func (c *Collector) Run(ctx context.Context, currentStore func() driver.ImageStore) {
	unneeded := map[string]bool{} // IDs of images that have been eligible for removal since the last query
	// Start at a random offset to stagger queries from nodes that started at the same time.
	for scan := rand.N(imageScans); signal.Pause(ctx, c.cfg.Interval/imageScans); scan++ {
		store := currentStore()
		if store == nil {
			continue
		}
		unused, err := store.UnusedImages(ctx)
		maps.DeleteFunc(unneeded, func(id string, _ bool) bool {
			return !slices.ContainsFunc(unused, func(i driver.Image) bool { return i.ID == id })
		})
		urgent := len(unused) > 0 && c.imageDiskAlmostFull(ctx, store)
		queryDue := len(unused) > 0 && scan%imageScans == 0
		if urgent || queryDue {
			var spare []driver.Image
			unused, spare, err = c.withoutNeeded(ctx, unused)
			unneeded = c.removeImages(ctx, store, unused, unneeded, urgent)
			for urgent && len(spare) > 0 && c.imageDiskAlmostFull(ctx, store) {
				c.removeImages(ctx, store, spare[:1], nil, true)
				spare = spare[1:]
			}
		}
		if err != nil { // Log at debug level, since the client warns about unreachable servers and engines elsewhere.
			c.cfg.Log.Debug("failed to check for unused images", "error", err)
		}
	}
}

// imageDiskAlmostFull reports whether the disk has reached imageDiskThreshold. It returns false if the usage is
// unknown.
func (c *Collector) imageDiskAlmostFull(ctx context.Context, store driver.ImageStore) bool {
	usage, err := store.ImageDiskUsage(ctx)
	if err != nil {
		c.cfg.Log.Debug("failed to get disk usage for the image file system", "error", err)
	}
	return err == nil && usage >= imageDiskThreshold
}

// withoutNeeded queries a server and filters out images that are still referenced by a retained job version. It also
// returns those that only old versions use, oldest first.
func (c *Collector) withoutNeeded(ctx context.Context, images []driver.Image,
) (unneeded, spare []driver.Image, _ error) {
	var names []string
	for _, i := range images {
		names = append(names, i.Names...)
	}
	ctx, cancel := context.WithTimeout(ctx, imageQueryTimeout)
	defer cancel()
	answer, err := c.cfg.Needed(ctx, names)
	if err != nil {
		return nil, nil, err
	}
	age := map[string]int{} // by ID: the last position in answer.Spare
	for _, i := range images {
		needed, essential := false, false
		for _, name := range i.Names {
			at := slices.Index(answer.Spare, name)
			if slices.Contains(answer.Needed, name) {
				needed = true
				essential = essential || at < 0
				age[i.ID] = max(age[i.ID], at)
			}
		}
		if !needed {
			unneeded = append(unneeded, i)
		} else if !essential {
			spare = append(spare, i)
		}
	}
	slices.SortStableFunc(spare, func(a, b driver.Image) int { return age[a.ID] - age[b.ID] })
	return unneeded, spare, nil
}

// MakeRoomAfter removes all images that the node can spare if a start has failed on a full disk, and reports whether
// there were any. A large image may not fit although the disk is below imageDiskThreshold.
func (c *Collector) MakeRoomAfter(ctx context.Context, d driver.Driver, failure error) bool {
	store, ok := d.(driver.ImageStore)
	if !ok || !strings.Contains(failure.Error(), syscall.ENOSPC.Error()) { // An engine's error is only text.
		return false
	}
	unused, _ := store.UnusedImages(ctx) // After an error, nothing is removed, and the caller reports the full disk.
	unneeded, spare, _ := c.withoutNeeded(ctx, unused)
	c.removeImages(ctx, store, slices.Concat(unneeded, spare), nil, true)
	return len(unneeded)+len(spare) > 0
}

// removeImages removes images that were found to be unneeded in both this pass and the previous one, or all unneeded
// images if urgent is set. It returns the IDs of the unneeded images that it left for the next pass.
func (c *Collector) removeImages(
	ctx context.Context, store driver.ImageStore, unneeded []driver.Image, before map[string]bool, urgent bool,
) map[string]bool {
	next := map[string]bool{}
	for _, i := range unneeded {
		if !before[i.ID] && !urgent {
			next[i.ID] = true
		} else if err := store.RemoveImage(ctx, i.ID); err != nil && ctx.Err() == nil {
			c.cfg.Log.Warn("failed to remove unused image", "image", i.Names[0], "error", err)
		}
	}
	return next
}
