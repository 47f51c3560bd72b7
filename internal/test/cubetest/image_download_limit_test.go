package cubetest

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/agent/server/images/imagestore"
	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/lib/signal"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// downloads counts the downloads of a layer on all nodes.
type downloads struct {
	mu                 sync.Mutex
	open, peak, opened int
}

func (d *downloads) begin() (end func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open++
	d.opened++
	d.peak = max(d.peak, d.open)
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.open--
	}
}

// slowLoader is a driver that downloads the image's only layer before it starts an instance. Like a busy engine, it
// waits before it reads the layer. The layer is larger than the session's buffers, so the server's transfer is still
// in progress during the wait.
type slowLoader struct {
	driver.Driver
	image     *archivetest.Image
	downloads *downloads
}

func (d slowLoader) Start(ctx context.Context, c *driver.Config,
	progress driver.Progress) (driver.Handle, time.Time, error) {
	if err := d.load(ctx, c.ImageSource); err != nil {
		var none driver.Handle
		return none, time.Time{}, err
	}
	return d.Driver.Start(ctx, c, progress)
}

func (d slowLoader) load(ctx context.Context, source driver.ImageSource) error {
	layer := d.image.Layers[0]
	stream, err := source.OpenBlob(ctx, d.image.Digest(), layer.Digest)
	if err != nil {
		return err
	}
	defer stream.Close()
	end := d.downloads.begin()
	signal.Pause(ctx, 20*time.Second)
	end()
	_, err = io.Copy(io.Discard, ociarchive.Verify(stream, layer))
	return err
}

func TestFiftyNodesDownloadAnImageAtOnce(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		const nodes = 50
		image := archivetest.New(t, strings.Repeat("x", 2<<20))
		var all downloads
		c, dir := imageCluster{Cluster: newCluster(t)}, t.TempDir()
		server := c.agent(dir, "s1", "10.0.0.1")
		c.enableServer(server, 1)
		c.Servers = append(c.Servers, server)
		for i := 1; i <= nodes; i++ {
			n := c.agent(dir, fmt.Sprint("n", i), fmt.Sprint("10.0.1.", i))
			n.enableClient()
			n.cfg.Client.Drivers = func(owner driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{slowLoader{n.Engine.Driver(owner), image, &all}}, nil
			}
			c.Clients = append(c.Clients, n)
		}
		c.start()
		c.NodesReady(nodes, 2*time.Minute)
		c.expect(c.push("default", "1", image), "")

		submitted := time.Now()
		c.Submit(imageTask("", "type = \"system\"\nimage = \"cube.internal/web:1\"").Source)
		c.Eventually("an instance on each node", 20*time.Minute, func(context.Context) error {
			for _, n := range c.Clients {
				if n.Instances() == 0 {
					return fmt.Errorf("%s has none", n.Name)
				}
			}
			return nil
		})
		t.Logf("all nodes had the image after %s", time.Since(submitted))

		all.mu.Lock()
		defer all.mu.Unlock()
		if all.peak != imagestore.MaxTransfers || all.opened != nodes {
			t.Errorf("got %d downloads and up to %d at a time, want %d and %d", all.opened, all.peak, nodes,
				imagestore.MaxTransfers)
		}
		list, _, err := c.Up().ListNodes(t.Context(), api.Query{})
		c.expect(err, "")
		for _, n := range list {
			if !n.Ready() || n.StatusAt.After(submitted) {
				t.Errorf("%s has been %s since %s, but the job was submitted at %s", n.Name, n.Status, n.StatusAt,
					submitted)
			}
		}
	})
}
