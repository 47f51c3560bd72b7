package drivertest

import (
	"errors"

	"cube/client/driver"
)

func pauseOutlivesTheAgent(b *bench) {
	d := b.driver()
	h, _, err := d.Start(b.ctx, b.config(Program{}), func(string) {})
	want := func(paused bool, errs ...error) {
		b.Helper()
		all, err := d.List(b.ctx)
		err = errors.Join(append(errs, err)...)
		if err != nil || len(all) != 1 || all[0].Paused != paused {
			b.Fatalf("got %+v, %v; want Paused to be %v", all, err, paused)
		}
	}
	want(false, err)
	first, next := d.(driver.Pauser), b.driver().(driver.Pauser)
	want(true, first.Pause(b.ctx, h), first.Pause(b.ctx, h))
	want(false, next.Resume(b.ctx, h), next.Resume(b.ctx, h))
	_, err = d.Stop(b.ctx, h, "SIGKILL", 0)
	want(false, err, next.Pause(b.ctx, h), next.Resume(b.ctx, h))
}
