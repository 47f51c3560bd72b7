package client

import (
	"context"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/diskpressure"
	"cube/client/driver"
	"cube/internal/lib/diskspace"
)

// withLayers is a driver whose containers have written files.
type withLayers struct {
	driver.Driver
	layers map[api.ID]int64
}

func (withLayers) DataDirs(context.Context) ([]string, error) { return []string{"/engine"}, nil }

func (d withLayers) DiskUse(context.Context) (driver.DiskUse, error) {
	return driver.DiskUse{Layers: d.layers}, nil
}

func TestEviction(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		layers := map[api.ID]int64{}
		w.tune = func(c *Config) {
			c.NewDrivers = func(o driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{withLayers{w.engine.Driver(o), layers}}, nil
			}
		}
		w.up()
		filler := w.s.place(w.c.NodeID(), job(nil, named("blog:filler")), 0)
		other := w.s.place(w.c.NodeID(), job(nil, named("shop:web")), 0)
		w.after(10 * time.Second)
		layers[filler] = 900 << 20
		layers[other] = 20 << 20
		onePoll, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		almostFull := diskspace.Space{Size: 1000 << 20, Free: 80 << 20}
		var reclaimed int64
		diskpressure.New(diskpressure.Config{Runner: w.c.runner, Node: w.c.node, Drivers: w.c.drivers, Dir: w.c.dir,
			Reclaim: func(bytes int64) { reclaimed += bytes }, Log: w.c.log,
			SpaceOf: func(string) (diskspace.Space, error) { return almostFull, nil }}).Run(onePoll)
		if reclaimed != 20<<20 {
			t.Errorf("asked to delete %d bytes of logs", reclaimed)
		}
		w.after(5 * time.Second)
		w.wantCount(1)
		w.wantPhase(other, 0, api.PhaseRunning)
		got := wording.Reason(w.wantPhase(filler, 1, api.PhasePending).Message)
		if !strings.Contains(got, "namespace blog uses 900 MiB") {
			t.Errorf("unexpected message: %s", got)
		}
	})
}
