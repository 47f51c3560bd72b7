package drivertest

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"syscall"
	"time"

	"cube/client/driver"
)

// ends collects the exits that a Watch call reports.
type ends struct {
	b       *bench
	mu      sync.Mutex
	exits   map[driver.Handle]driver.Exit
	changed chan struct{} // closed and replaced after each report
}

// watch starts a Watch that runs until the end of the test.
func (b *bench) watch(d driver.Driver) *ends {
	e, _ := b.watchUntil(d)
	return e
}

func (b *bench) watchUntil(d driver.Driver) (*ends, func()) {
	e := &ends{b: b, exits: map[driver.Handle]driver.Exit{}, changed: make(chan struct{})}
	ctx, cancel := context.WithCancel(b.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := d.Watch(ctx, e.ended); err != nil && !errors.Is(err, context.Canceled) {
			b.Errorf("watch: %v", err)
		}
	}()
	end := func() { cancel(); <-done }
	b.Cleanup(end)
	return e, end
}

func (e *ends) ended(h driver.Handle, x driver.Exit) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.exits[h] = x
	close(e.changed)
	e.changed = make(chan struct{})
}

// awaitExit waits for the given instance to exit and returns its exit status.
func (e *ends) awaitExit(h driver.Handle) driver.Exit {
	e.b.Helper()
	for {
		e.mu.Lock()
		x, ok := e.exits[h]
		changed := e.changed
		e.mu.Unlock()
		if ok {
			return x
		}
		select {
		case <-changed:
		case <-e.b.ctx.Done():
			e.b.Fatalf("the exit of %+v was not reported", h)
		}
	}
}

func (e *ends) count() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.exits)
}

func stopSendsSignal(b *bench) {
	d := b.driver()
	e := b.watch(d)
	h, at := b.start(d, b.config(Program{Lines: 1, ExitCode: 7}))
	// Wait for output to be sure that the program has installed its signal handlers.
	b.awaitOutput(d, h.Key.Allocation, "out 1\n")
	if killed, err := d.Stop(b.ctx, h, "SIGTERM", 10*testTimeout); killed || err != nil {
		b.Fatalf("Stop = %v, %v; want no kill", killed, err)
	}
	x := e.awaitExit(h)
	if !exitedWith(x, 7) {
		b.Errorf("exit after SIGTERM = %+v, want code 7 and no signal", x)
	}
	if x.FinishedAt.Before(at) || x.FinishedAt.After(time.Now().Add(time.Second)) {
		b.Errorf("exit time = %v, want between %v and now", x.FinishedAt, at)
	}
	if i := b.onlyInstance(d); i.Running || i.Exit == nil || i.Exit.Code != 7 {
		b.Errorf("List = %+v, want exit code 7", i)
	}
}

// exitedWith reports whether the program ended by itself with the given code.
func exitedWith(x driver.Exit, code int) bool {
	return x.Code == code && x.Signal == 0 && !x.OOM
}

func stopKills(b *bench) {
	const timeout = 300 * time.Millisecond
	d := b.driver()
	e := b.watch(d)
	h, _ := b.start(d, b.config(Program{IgnoreTerm: true, Lines: 1}))
	b.awaitOutput(d, h.Key.Allocation, "out 1\n")
	before := time.Now()
	if killed, err := d.Stop(b.ctx, h, "SIGTERM", timeout); !killed || err != nil {
		b.Fatalf("Stop = %v, %v; want a kill", killed, err)
	}
	if took := time.Since(before); took < timeout {
		b.Errorf("killed after %v, want %v", took, timeout)
	}
	if x := e.awaitExit(h); x.Signal != int(syscall.SIGKILL) || x.OOM {
		b.Errorf("exit = %+v; want signal 9", x)
	}
}

func stopEndsWithItsContext(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{IgnoreTerm: true, Lines: 1}))
	b.awaitOutput(d, h.Key.Allocation, "out 1\n")
	ctx, cancel := context.WithTimeout(b.ctx, 200*time.Millisecond)
	defer cancel()
	if _, err := d.Stop(ctx, h, "SIGTERM", 10*testTimeout); !errors.Is(err, context.DeadlineExceeded) {
		b.Errorf("Stop with an expired context returned %v", err)
	}
	if i := b.onlyInstance(d); !i.Running {
		b.Errorf("List = %+v, want the instance to keep running until the kill timeout", i)
	}
}

func stopAndRemoveTwice(b *bench) {
	d := b.driver()
	h, _ := b.start(d, b.config(Program{}))
	b.stop(d, h, "SIGKILL", time.Second)
	b.stop(d, h, "SIGKILL", time.Second)
	b.remove(d, h)
	b.remove(d, h)
	b.stop(d, h, "SIGTERM", time.Second)
	if l := b.list(d); len(l) != 0 {
		b.Errorf("List after Remove = %+v, want none", l)
	}
}

func listFilters(b *bench) {
	mine := b.driver()
	cluster := b.driverOf(driver.Owner{ClusterID: b.owner.ClusterID, NodeID: b.owner.NodeID + "2"})
	node := b.driverOf(driver.Owner{ClusterID: b.owner.ClusterID + "2", NodeID: b.owner.NodeID})
	ofMine, ofCluster, ofNode := b.watch(mine), b.watch(cluster), b.watch(node)
	h, _ := b.start(mine, b.config(Program{Ends: true, ExitCode: 1}))
	ofMine.awaitExit(h)
	b.onlyInstance(mine)
	for _, d := range []driver.Driver{cluster, node} {
		if l := b.list(d); len(l) != 0 {
			b.Errorf("List for another owner = %+v, want none", l)
		}
	}
	if n := ofCluster.count() + ofNode.count(); n != 0 {
		b.Errorf("Watch reported %d exits that belong to other owners", n)
	}
}

func watchReports(b *bench) {
	d := b.driver()
	e := b.watch(d)
	// Docker may record the start time of a short-lived container after the container has exited.
	before := time.Now()
	three, _ := b.start(d, b.config(Program{Ends: true, After: 50 * time.Millisecond, ExitCode: 3}))
	zero, _ := b.start(d, b.config(Program{Ends: true}))
	killed, _ := b.start(d, b.config(Program{}))
	b.stop(d, killed, "SIGKILL", time.Second)
	if x := e.awaitExit(three); !exitedWith(x, 3) || x.FinishedAt.Before(before) {
		b.Errorf("exit = %+v, want code 3", x)
	}
	if x := e.awaitExit(zero); !exitedWith(x, 0) {
		b.Errorf("exit = %+v, want code 0", x)
	}
	if x := e.awaitExit(killed); x.Signal != int(syscall.SIGKILL) || x.OOM {
		b.Errorf("exit = %+v, want SIGKILL", x)
	}
}

func watchReportsPastExits(b *bench) {
	d := b.driver()
	e, end := b.watchUntil(d)
	h, _ := b.start(d, b.config(Program{Ends: true, ExitCode: 5}))
	e.awaitExit(h)
	end()
	if x := b.watch(d).awaitExit(h); x.Code != 5 {
		b.Errorf("past exit = %+v, want code 5", x)
	}
	if x := b.watch(b.driver()).awaitExit(h); x.Code != 5 {
		b.Errorf("exit after an agent restart = %+v, want code 5", x)
	}
}

func reattach(b *bench) {
	first := b.open(b.T, b.owner)
	c := b.config(Program{Lines: 2, ExitCode: 4})
	h, at := b.start(first, c)
	b.awaitOutput(first, c.Key.Allocation, "out 2\n")
	if err := first.Close(); err != nil {
		b.Fatalf("close: %v", err)
	}
	d := b.driver()
	if i := b.onlyInstance(d); i.Handle != h || !i.Running || !i.StartedAt.Equal(at) {
		b.Errorf("List after an agent restart = %+v, want %+v running since %v", i, h, at)
	}
	if again, atAgain := b.start(d, c); again != h || !atAgain.Equal(at) {
		b.Errorf("Start after an agent restart = %+v, %v, want %+v, %v", again, atAgain, h, at)
	}
	b.awaitOutput(d, c.Key.Allocation, "out 1\nout 2\n")
	e := b.watch(d)

	// Handles must survive a JSON round trip, because that is how the client persists them.
	text, err := json.Marshal(h)
	if err != nil {
		b.Fatal(err)
	}
	var kept driver.Handle
	if err := json.Unmarshal(text, &kept); err != nil {
		b.Fatal(err)
	}
	b.stop(d, kept, "SIGTERM", 10*testTimeout)
	if x := e.awaitExit(h); x.Code != 4 {
		b.Errorf("exit = %+v, want code 4", x)
	}
}
