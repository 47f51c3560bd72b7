package cubetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/agent/config"
	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// TestOldVersionsMakeRoom deploys eight images to a store that holds five.
func TestOldVersionsMakeRoom(t *testing.T) {
	tier.Slow(t)
	for _, name := range []string{"built", "tagged", "smaller followers"} {
		t.Run(name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) { oldVersionsMakeRoom(t, name) })
		})
	}
}

func oldVersionsMakeRoom(t *testing.T, variant string) {
	c := newImageCluster(t, 3, func(s *config.Server) {
		if variant == "smaller followers" {
			s.ImageStoreSize *= 4
		}
	})
	leader := c.Leader()
	for _, s := range c.Servers {
		if variant == "smaller followers" && s != leader {
			s.Crash()
			s.cfg.Server.ImageStoreSize /= 4
			s.Return()
			time.Sleep(20 * time.Second)
		}
	}
	images := map[int]*archivetest.Image{}
	for version := 1; version <= 8; version++ {
		image := archivetest.New(t, "base", strings.Repeat(fmt.Sprint(version), 120<<10))
		images[version] = image
		tag, sub := "", imageTask("", "build {}", api.BuiltImage{Job: "web", Task: "web", Digest: image.Digest()})
		if variant == "tagged" {
			tag, sub = fmt.Sprint(version), imageTask("", fmt.Sprintf(`image = "cube.internal/web:%d"`, version))
		}
		if version > 3 { // Version 3 keeps running, and stays the last stable one.
			sub.Source = strings.Replace(sub.Source, "driver", "config { start_error = \"broken\" }\ndriver", 1)
		}
		c.expect(c.push("default", tag, image), "")
		c.expect(c.submit(sub), "")
		if version == 1 {
			_, err := c.Up().TagVersion(t.Context(), "web", api.TagRequest{Version: "1", Tag: "keep"}, api.WriteMeta{})
			c.expect(err, "")
		}
		time.Sleep(20 * time.Second)
	}
	// Nothing is given up for an image that can't fit anyway.
	c.expect(c.push("default", "", archivetest.New(t, strings.Repeat("x", 1<<20))), "the image store is full")

	history, _, err := c.Up().JobHistory(t.Context(), "web", api.Query{})
	c.expect(err, "")
	var kept []uint64
	for _, r := range history {
		if !r.ImageRemoved {
			kept = append(kept, r.Job.Version)
		}
	}
	if want := []uint64{8, 7, 6, 3, 1}; !slices.Equal(kept, want) {
		t.Errorf("versions %v have their images, want %v", kept, want)
	}
	if out := (&operator{Cluster: c.Cluster}).cube("task history web").out; strings.Count(out, "image removed") != 3 {
		t.Errorf("want three versions without an image:\n%s", out)
	}
	_, err = c.Up().RevertJob(t.Context(), "web", api.RevertRequest{To: "2"}, api.WriteMeta{})
	c.expect(err, `version 2 of job "web" can't run again`)
	_, err = c.Up().RevertJob(t.Context(), "web", api.RevertRequest{To: "keep"}, api.WriteMeta{})
	c.expect(err, "")
	c.expect(c.download(c.source("web", images[1]), images[1]), "")
}

// smallDisk is a driver on whose disk each image takes the percentage in its task's $SIZE.
type smallDisk struct {
	driver.Driver
	images *sync.Map // sizes by name
}

func (d smallDisk) Start(ctx context.Context, c *driver.Config, p driver.Progress) (driver.Handle, time.Time, error) {
	size, _ := strconv.ParseFloat(c.Env["SIZE"], 64)
	d.images.Store(c.Image, size/100)
	if used, _ := d.ImageDiskUsage(ctx); used > 1 {
		d.images.Delete(c.Image)
		return driver.Handle{}, time.Time{}, errors.New("write /layer: no space left on device")
	}
	return d.Driver.Start(ctx, c, p)
}

func (d smallDisk) UnusedImages(context.Context) (all []driver.Image, _ error) {
	for name := range d.images.Range {
		all = append(all, driver.Image{ID: name.(string), Names: []string{name.(string)}})
	}
	return all, nil
}

func (d smallDisk) RemoveImage(_ context.Context, id string) error {
	d.images.Delete(id)
	return nil
}

func (d smallDisk) ImageDiskUsage(context.Context) (used float64, _ error) {
	for _, size := range d.images.Range {
		used += size.(float64)
	}
	return used, nil
}

func TestOldVersionsMakeRoomOnANode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, images := New(t, 1, 1), &sync.Map{}
		n := c.Clients[0]
		n.check(n.Stop())
		n.cfg.Client.Drivers = func(owner driver.Owner) ([]driver.Driver, error) {
			return []driver.Driver{smallDisk{n.Engine.Driver(owner), images}}, nil
		}
		n.Start()
		c.NodesReady(1, time.Minute)
		for i, step := range []struct {
			size int
			want string
		}{{18, "1"}, {18, "12"}, {18, "123"}, {18, "1234"}, {18, "2345"}, {75, "56"}} {
			c.Submit(imageTask("", fmt.Sprintf("image = \"web:%d\"\nenv = { SIZE = \"%d\" }", i+1, step.size)).Source)
			time.Sleep(time.Minute)
			var tags []string
			for name := range images.Range {
				tags = append(tags, strings.TrimPrefix(name.(string), "web:"))
			}
			slices.Sort(tags)
			if strings.Join(tags, "") != step.want {
				t.Fatalf("with version %d, the node has the images %v, want %s", i+1, tags, step.want)
			}
		}
	})
}
