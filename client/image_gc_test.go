package client

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"cube/client/core/link"
	"cube/client/driver"
	"cube/internal/protocol/rpc"
)

// oneImage is a driver with one unused image.
type oneImage struct {
	driver.Driver
	removed     *atomic.Bool
	diskPercent *atomic.Int32
}

func (d oneImage) ImageDiskUsage(context.Context) (float64, error) {
	return float64(d.diskPercent.Load()) / 100, nil
}

func (oneImage) UnusedImages(context.Context) ([]driver.Image, error) {
	return []driver.Image{{ID: "1", Names: []string{"web:1"}}}, nil
}

func (d oneImage) RemoveImage(context.Context, string) error {
	d.removed.Store(true)
	return nil
}

// staleConn is a session whose server refuses image queries while stale is set.
type staleConn struct {
	link.Conn
	stale *atomic.Bool
}

func (c staleConn) NeededImages(ctx context.Context, q *rpc.ImageQuery) (*rpc.ImageAnswer, error) {
	if c.stale.Load() {
		return nil, errors.New("no leader")
	}
	return c.Conn.NeededImages(ctx, q)
}

func TestImagesAreKeptWithoutAnswer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var removed, stale, unreachable atomic.Bool
		w.tune = func(c *Config) {
			c.NewDrivers = func(o driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{oneImage{w.engine.Driver(o), &removed, new(atomic.Int32)}}, nil
			}
			c.Connect = func(ctx context.Context, addr string, h link.Hello) (link.Conn, error) {
				if unreachable.Load() {
					return nil, errors.New("connection refused")
				}
				conn, err := w.s.connect(ctx, addr, h)
				return staleConn{conn, &stale}, err
			}
		}
		want := func(after time.Duration, want bool, when string) {
			w.after(after)
			if removed.Load() != want {
				t.Errorf("%s: removed is %v, want %v", when, !want, want)
			}
		}
		stale.Store(true)
		w.up()
		want(20*time.Minute, false, "without a leader")
		w.down()
		stale.Store(false)
		unreachable.Store(true)
		w.up()
		want(20*time.Minute, false, "without servers")
		unreachable.Store(false)
		want(5*time.Minute-time.Second, false, "after one answer")
		want(6*time.Minute, true, "after two answers")
	})
}

// neededConn is a session whose server needs every image while needed is set.
type neededConn struct {
	link.Conn
	needed *atomic.Bool
}

func (c neededConn) NeededImages(ctx context.Context, q *rpc.ImageQuery) (*rpc.ImageAnswer, error) {
	if c.needed.Load() {
		return &rpc.ImageAnswer{Needed: q.Images}, nil
	}
	return c.Conn.NeededImages(ctx, q)
}

func TestImagesAreRemovedEarlyFromAFullDisk(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var removed, stale, needed atomic.Bool
		var diskPercent atomic.Int32
		w.tune = func(c *Config) {
			c.NewDrivers = func(o driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{oneImage{w.engine.Driver(o), &removed, &diskPercent}}, nil
			}
			c.Connect = func(ctx context.Context, addr string, h link.Hello) (link.Conn, error) {
				conn, err := w.s.connect(ctx, addr, h)
				return staleConn{neededConn{conn, &needed}, &stale}, err
			}
		}
		want := func(after time.Duration, want bool, when string) {
			w.after(after)
			if removed.Load() != want {
				t.Errorf("%s: removed is %v, want %v", when, !want, want)
			}
		}
		diskPercent.Store(90)
		needed.Store(true)
		w.up()
		want(20*time.Minute, false, "while a job version needs the image")
		stale.Store(true)
		needed.Store(false)
		want(20*time.Minute, false, "without a leader")
		diskPercent.Store(84)
		stale.Store(false)
		want(4*time.Minute, false, "at 84%")
		diskPercent.Store(85)
		want(31*time.Second, true, "at 85%")
	})
}
