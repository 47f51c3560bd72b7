package client

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/lib/diskspace"
	"cube/internal/model"
)

const smallBuildCache = 1000 // bytes

// withFiles is a driver whose containers have written files.
type withFiles struct {
	driver.Driver
	uses *atomic.Pointer[[]driver.DiskUse]
}

func (withFiles) DataDirs(context.Context) ([]string, error) { return []string{"/engine"}, nil }

func (d withFiles) DiskUse(context.Context) ([]driver.DiskUse, error) { return *d.uses.Load(), nil }

func (withFiles) BuildCacheSize(context.Context) (int64, error) { return smallBuildCache, nil }

func TestLowDiskNamesWhatUsesTheMost(t *testing.T) {
	const mib = 1 << 20
	for want, c := range map[string]struct{ blogLayer, shopLayer, shopLog int64 }{
		"goes to the files and logs of job blog:web (8":        {8 * mib, mib, 0},
		"goes to the files and logs of job shop:web (":         {3 * mib, 2 * mib, 4 * mib},
		"MiB), and then to the files and logs of job blog:web": {mib, mib / 4, 0},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			logs := t.TempDir()
			space, err := diskspace.Of(logs)
			if err == nil {
				err = os.WriteFile(filepath.Join(logs, "log"), bytes.Repeat([]byte("x"), int(c.shopLog)), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			var uses atomic.Pointer[[]driver.DiskUse] // The disk is empty until this is set.
			w.tune = func(c *Config) {
				c.NewDrivers = func(o driver.Owner) ([]driver.Driver, error) {
					return []driver.Driver{withFiles{w.engine.Driver(o), &uses}}, nil
				}
				c.SpaceOf = func(string) (diskspace.Space, error) {
					d := diskspace.Space{Device: space.Device, Size: 10 * mib, Free: 10 * mib, InMemory: true}
					if uses.Load() != nil {
						d.Free = mib * 3 / 4
					}
					return d, nil
				}
			}
			w.up()
			blog := w.s.place(w.c.NodeID(), job(nil, named("blog:web")), 0)
			shop := w.s.place(w.c.NodeID(), job(nil, named("shop:web")), 0)
			w.after(10 * time.Second)
			uses.Store(&[]driver.DiskUse{{Allocation: blog, Layer: c.blogLayer},
				{Allocation: shop, Layer: c.shopLayer, Dir: logs}})
			w.after(time.Minute)

			problems := wording.NodeDiskProblems(w.c.node.Describe())
			if len(problems) != 1 || !strings.Contains(problems[0].Reason, want) {
				t.Errorf("got %+v, want %q", problems, want)
			}
			w.wantPhase(blog, 0, api.PhaseRunning)
			w.wantPhase(shop, 0, api.PhaseRunning)
		})
	}
}

func TestBuildCacheOnlyCountsOnTheDataDisk(t *testing.T) {
	for engineDevice, want := range map[uint64]int64{0: smallBuildCache, 1: 0} {
		inWorld(t, func(t *testing.T, w *world) {
			w.tune = func(c *Config) {
				c.NewDrivers = func(o driver.Owner) ([]driver.Driver, error) {
					return []driver.Driver{withFiles{Driver: w.engine.Driver(o)}}, nil
				}
				c.SpaceOf = func(path string) (diskspace.Space, error) {
					space := diskspace.Space{Size: 1 << 30, Free: 1 << 30, InMemory: true}
					if path == "/engine" {
						space.Device = engineDevice
					}
					return space, nil
				}
			}
			w.up()
			facts, err := w.c.Facts(t.Context(), &model.FactsRequest{OnlyBuildCache: true})
			if err != nil || facts.BuildCache != want {
				t.Errorf("with the engine on device %d: got %+v, %v, want %d", engineDevice, facts, err, want)
			}
		})
	}
}
