package client

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/signal"
)

const (
	// imageScans is how often per Tuning.ImageGC the client checks which images are in use. Only one of these scans
	// involves a server.
	imageScans        = 10
	imageQueryTimeout = 30 * time.Second
)

// collectImages removes unneeded images until ctx is done. An image is only removed after the servers have said twice
// in a row that no kept version needs it. This leaves time to resubmit a purged job.
func (c *Client) collectImages(ctx context.Context) {
	unneeded := map[string]bool{} // IDs of the images that have been unused and unneeded since the previous query
	// The random start spreads the queries of nodes that were started together.
	for scan := rand.N(imageScans); signal.Pause(ctx, c.cfg.Tuning.ImageGC/imageScans); scan++ {
		store := c.imageStore()
		if store == nil {
			continue
		}
		unused, err := store.UnusedImages(ctx)
		maps.DeleteFunc(unneeded, func(id string, _ bool) bool {
			return !slices.ContainsFunc(unused, func(i driver.Image) bool { return i.ID == id })
		})
		if len(unused) > 0 && scan%imageScans == 0 {
			unused, err = c.withoutNeeded(ctx, unused)
			unneeded = c.removeImages(ctx, store, unused, unneeded)
		}
		if err != nil { // the client already warns about unreachable servers and engines
			c.log.Debug("failed to check for unused images", "error", err)
		}
	}
}

// imageStore returns the driver that pulls images. It returns nil if there is none, or if the node has no cluster yet.
func (c *Client) imageStore() driver.ImageStore {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.drivers {
		if store, ok := d.(driver.ImageStore); ok && c.driverOwner.ClusterID != "" {
			return store
		}
	}
	return nil
}

// withoutNeeded asks a server, and returns the images that no kept version refers to.
func (c *Client) withoutNeeded(ctx context.Context, images []driver.Image) ([]driver.Image, error) {
	conn, ok := c.Current()
	if !ok {
		return nil, api.Errorf(api.CodeUnavailable, "not connected to a server")
	}
	c.link.mu.Lock()
	q := &api.ImageQuery{Node: c.id, Epoch: c.link.cluster.Epoch, Index: max(c.link.cluster.Index, c.link.pollIndex)}
	c.link.mu.Unlock()
	for _, i := range images {
		q.Images = append(q.Images, i.Names...)
	}
	ctx, cancel := context.WithTimeout(ctx, imageQueryTimeout)
	defer cancel()
	answer, err := conn.NeededImages(ctx, q)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(images, func(i driver.Image) bool {
		return slices.ContainsFunc(i.Names, func(name string) bool { return slices.Contains(answer.Needed, name) })
	}), nil
}

// removeImages removes the unneeded images that were also unneeded before, and returns the IDs of the others.
func (c *Client) removeImages(
	ctx context.Context, store driver.ImageStore, unneeded []driver.Image, before map[string]bool,
) map[string]bool {
	next := map[string]bool{}
	for _, i := range unneeded {
		if !before[i.ID] {
			next[i.ID] = true
		} else if err := store.RemoveImage(ctx, i.ID); err != nil && ctx.Err() == nil {
			c.log.Warn("failed to remove unused image", "image", i.Names[0], "error", err)
		}
	}
	return next
}
