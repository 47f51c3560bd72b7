package client

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/diskpressure"
	"cube/client/driver"
	"cube/internal/lib/diskspace"
)

// withFiles is a driver whose containers have written files.
type withFiles struct {
	driver.Driver
	uses *[]driver.DiskUse
}

func (withFiles) DataDirs(context.Context) ([]string, error) { return []string{"/engine"}, nil }

func (d withFiles) DiskUse(context.Context) ([]driver.DiskUse, error) { return *d.uses, nil }

func TestLowDiskNamesWhatUsesTheMost(t *testing.T) {
	const mib = 1 << 20
	for want, c := range map[string]struct{ blogLayer, shopLayer, shopLog int64 }{
		"goes to the files and logs of job blog:web (8 MiB).":                       {8 * mib, mib, 0},
		"goes to the files and logs of job shop:web (":                              {3 * mib, 2 * mib, 4 * mib},
		"goes to images and files outside Cube (8 MiB), and then to the files and ": {mib, mib / 4, 0},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			var uses []driver.DiskUse
			w.tune = func(c *Config) {
				c.NewDrivers = func(o driver.Owner) ([]driver.Driver, error) {
					return []driver.Driver{withFiles{w.engine.Driver(o), &uses}}, nil
				}
			}
			w.up()
			blog := w.s.place(w.c.NodeID(), job(nil, named("blog:web")), 0)
			shop := w.s.place(w.c.NodeID(), job(nil, named("shop:web")), 0)
			w.after(10 * time.Second)
			logs := t.TempDir()
			if err := os.WriteFile(filepath.Join(logs, "log"), bytes.Repeat([]byte("x"), int(c.shopLog)), 0o600); err != nil {
				t.Fatal(err)
			}
			uses = []driver.DiskUse{{Allocation: blog, Layer: c.blogLayer},
				{Allocation: shop, Layer: c.shopLayer, Dir: logs}}
			space, err := diskspace.Of(logs)
			if err != nil {
				t.Fatal(err)
			}
			almostFull := diskspace.Space{Device: space.Device, Size: 10 * mib, Free: mib * 3 / 4}
			var reclaim int64
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			diskpressure.New(diskpressure.Config{Runner: w.c.runner, Node: w.c.node, Drivers: w.c.drivers, Dir: w.c.dir,
				Reclaim: func(bytes int64) { reclaim = bytes }, Log: w.c.log,
				SpaceOf: func(string) (diskspace.Space, error) { return almostFull, nil }}).Run(ctx)

			if reclaim != mib/4 {
				t.Errorf("asked to delete %d bytes of logs", reclaim)
			}
			problems := wording.NodeDiskProblems(w.c.node.Describe())
			if len(problems) != 1 || !strings.Contains(problems[0].Reason, want) {
				t.Errorf("got %+v, want %q", problems, want)
			}
			w.wantPhase(blog, 0, api.PhaseRunning)
			w.wantPhase(shop, 0, api.PhaseRunning)
		})
	}
}
