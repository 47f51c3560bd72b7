package drivertest

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"time"

	"cube/client/driver"
	"cube/internal/model"
)

func fingerprintIsHealthy(b *bench) {
	d := b.driver()
	if d.Name() == "" {
		b.Error("the driver has no name")
	}
	if i := d.Fingerprint(b.ctx); !i.Detected || !i.Healthy || i.Reason != "" {
		b.Errorf("Fingerprint = %+v, want healthy with no reason", i)
	}
}

func unknownOptionsAreRejected(b *bench) {
	d := b.driver()
	if err := d.CheckOptions(nil); err != nil {
		b.Errorf("empty options: %v", err)
	}
	if err := d.CheckOptions(map[string]any{"no_such_option": true}); err == nil {
		b.Error("an unknown option was accepted")
	}
}

func startRuns(b *bench) {
	d, c := b.driver(), b.config(Program{})
	before := time.Now()
	h, at := b.start(d, c)
	if h.Key != c.Key || h.Data == "" {
		b.Errorf("handle = %+v, want key %v and non-empty data", h, c.Key)
	}
	// Allow for timestamp rounding and clock skew in the engine.
	if at.Before(before.Add(-time.Second)) || at.After(time.Now().Add(time.Second)) {
		b.Errorf("start time = %v, want between %v and now", at, before)
	}
	i := b.onlyInstance(d)
	sameInstance := i.Handle == h && hasLabelsOf(i, c)
	running := i.Running && i.Exit == nil
	if !sameInstance || !running {
		b.Errorf("List = %+v; want %+v of %s/%s version %d, running", i, h, c.Job, c.Task, c.Version)
	}
	if !i.StartedAt.Equal(at) {
		b.Errorf("List returned start time %v, but Start returned %v", i.StartedAt, at)
	}
}

func hasLabelsOf(i driver.Instance, c *driver.Config) bool {
	return i.Job == c.Job && i.Task == c.Task && i.Version == c.Version
}

func startAdopts(b *bench) {
	d, c := b.driver(), b.config(Program{})
	h, at := b.start(d, c)
	again, atAgain := b.start(d, c)
	if again != h || !atAgain.Equal(at) {
		b.Errorf("second Start = %+v, %v, want %+v, %v", again, atAgain, h, at)
	}
	if i := b.onlyInstance(d); i.Handle != h {
		b.Errorf("List = %+v, want %+v", i, h)
	}
}

func startsAtTheSameTime(b *bench) {
	d, c := b.driver(), b.config(Program{})
	handles := make([]driver.Handle, 4)
	errs := make([]error, len(handles))
	var all sync.WaitGroup
	for n := range handles {
		all.Go(func() { handles[n], _, errs[n] = d.Start(b.ctx, c, func(string) {}) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		b.Fatal(err)
	}
	for _, h := range handles {
		if h != handles[0] {
			b.Errorf("concurrent starts returned %+v and %+v", handles[0], h)
		}
	}
	b.onlyInstance(d)
}

func startReplaces(b *bench) {
	d, c := b.driver(), b.config(Program{})
	h, _ := b.start(d, c)
	other := *c
	other.Version = 2
	again, _ := b.start(d, &other)
	if again == h {
		b.Errorf("a version 1 instance was adopted for version 2: %+v", h)
	}
	if i := b.onlyInstance(d); i.Handle != again || i.Version != 2 || !i.Running {
		b.Errorf("List = %+v; want %+v of version 2, running", i, again)
	}
}

func failedStart(b *bench) {
	d, c := b.driver(), b.config(Program{})
	broken := *c
	b.h.Break(&broken)
	_, _, err := d.Start(b.ctx, &broken, func(string) {})
	var failed *driver.StartError
	if !errors.As(err, &failed) || failed.Failure != model.FailureStart {
		b.Fatalf("Start returned %v, want a StartError with FailureStart", err)
	}
	b.Logf("got error: %v", err)
	if l := b.list(d); len(l) != 0 {
		b.Errorf("the failed start leaked %+v", l)
	}
	b.start(d, c) // start it again with the same key, now that the problem is fixed
}

func cancelledStart(b *bench) {
	d, c := b.driver(), b.config(Program{})
	ctx, cancel := context.WithCancel(b.ctx)
	cancel()
	if _, _, err := d.Start(ctx, c, func(string) {}); !errors.Is(err, context.Canceled) {
		b.Errorf("canceled Start returned %v", err)
	}
	if l := b.list(d); len(l) != 0 {
		b.Errorf("the canceled start leaked %+v", l)
	}
}

func hungStopDoesNotBlockOthers(b *bench) {
	d := b.driver()
	slow, _ := b.start(d, b.config(Program{IgnoreTerm: true, Lines: 1}))
	b.awaitOutput(d, slow.Key.Allocation, "out 1\n")
	ctx, cancel := context.WithCancel(b.ctx)
	stopped := make(chan error, 1)
	go func() {
		_, err := d.Stop(ctx, slow, "SIGTERM", 10*testTimeout)
		stopped <- err
	}()

	other := b.config(Program{})
	h, _ := b.start(d, other)
	b.stop(d, h, "SIGTERM", testTimeout)
	b.remove(d, h)
	if i := b.onlyInstance(d); i.Handle != slow || !i.Running {
		b.Errorf("List = %+v, want %+v still running", i, slow)
	}
	cancel()
	if err := <-stopped; !errors.Is(err, context.Canceled) {
		b.Errorf("the blocked Stop returned %v", err)
	}
}

func idleInstancesOwnNoGoroutine(b *bench) {
	const n = 8 // use several instances, since HTTP connections add noise to the goroutine count
	d := b.driver()
	b.watch(d)
	b.start(d, b.config(Program{}))
	before := runtime.NumGoroutine()
	for range n {
		b.start(d, b.config(Program{}))
	}
	if after := runtime.NumGoroutine(); after-before >= n {
		b.Errorf("got %d goroutines with one instance and %d with %d instances", before, after, n+1)
	}
}
