package runner

import (
	"context"
	"runtime"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/instance"
)

const (
	// A start that takes less than quickStart lets one more run at once. One that takes more than slowStart halves
	// their number. In between, the machine is fully used, and more starts would only make each one slower.
	quickStart = 5 * time.Second
	slowStart  = 15 * time.Second
	// minTurns is the lowest limit on concurrent starts. One slow image must not hold up all others.
	minTurns = 2
	// maxTurn is how long a start counts toward the limit. A longer one may be hung, and then puts no load on the
	// machine.
	maxTurn = time.Minute
	// turnTick is when the status first says what a start waits for. Time is counted in ticks, so that a pause of the
	// machine only counts as one.
	turnTick = 10 * time.Second
	// minPatience is how long a step of a start may take before it counts as stuck. It leaves time to try another node
	// within the default deadlines.
	minPatience = 3 * time.Minute
)

// startPacer decides how many of a driver's starts may keep the machine busy, much like TCP's congestion window.
type startPacer struct {
	turns Gate[*turn]
	// patience is twice as long as the slowest recent start took, finished or not. A step may take that long, so an
	// engine that needs more than minPatience succeeds on a later attempt.
	patience     time.Duration
	patientUntil time.Time      // until then, a quicker start doesn't lower patience
	launching    map[*turn]bool // the turns that have begun
	halted       bool           // see Loop.HaltStarts
}

// firstTurns is the number of starts with which a burst begins.
func firstTurns() int { return max(2*minTurns, runtime.GOMAXPROCS(0)) }

// adapt learns from the time that a start has taken.
func (p *startPacer) adapt(took time.Duration) {
	switch {
	case took < quickStart:
		p.turns.Limit++
	case took > slowStart:
		p.turns.Limit = max(minTurns, p.turns.Limit/2)
	}
}

// admit begins the turns for which there is room.
func (p *startPacer) admit() {
	if p.halted {
		return
	}
	for t, ok := p.turns.Dequeue(); ok; t, ok = p.turns.Dequeue() {
		if t.state == turnQueued {
			t.counted = p.turns.Take(t.job)
			t.begin()
		}
	}
	if p.turns.inFlight == 0 { // The machine may be in another state by the next burst.
		p.turns.Limit = min(p.turns.Limit, firstTurns())
	}
}

// HaltStarts lets no further start take its turn. Those that have one finish, and poststop hooks need none.
func (r *Loop) HaltStarts() {
	for _, d := range r.drivers {
		d.pacer.halted = true
	}
}

// IsLaunching reports whether one of the allocation's containers has its turn, so that a program may run at any moment.
func (r *Loop) IsLaunching(a *instance.Allocation) bool {
	for _, d := range r.drivers {
		for t := range d.pacer.launching {
			if t.ref.ID == a.ID() {
				return true
			}
		}
	}
	return false
}

type turnState uint8

const (
	turnNone turnState = iota
	turnQueued
	turnActive
	turnCommitted
)

// turn paces and watches one call of a driver's Start. It implements driver.Turn, whose methods post to the runner
// goroutine. Only that goroutine uses the other methods.
type turn struct {
	runner *Handle
	driver *managedDriver
	ref    instance.Ref
	job    string
	cancel context.CancelFunc // cancels the call

	state    turnState
	granted  chan struct{}
	counted  bool // it occupies a place in startPacer.turns
	began    time.Time
	timer    *time.Timer
	waited   time.Duration // time since the latest step
	limit    time.Duration // the start is stuck once waited reaches this
	reported api.Reason
}

func (t *turn) Take(ctx context.Context) error {
	granted := make(chan struct{})
	t.runner.Post(func(r *Loop) {
		if ctx.Err() != nil || t.state != turnNone {
			close(granted)
			return
		}
		t.granted = granted
		if t.ref.Part != "" && r.allocs[t.ref.ID].Stage() != instance.StagePending {
			t.begin() // Its allocation has had a turn, and must not wait behind all others again.
			return
		}
		t.enter(turnQueued)
		t.driver.pacer.turns.Enqueue(t.job, t)
		t.driver.pacer.admit()
	})
	select {
	case <-granted:
	case <-ctx.Done():
	}
	return ctx.Err()
}

func (t *turn) Release() { t.runner.Post(func(*Loop) { t.release() }) }

func (t *turn) Commit(ctx context.Context) error {
	err := t.runner.PostAndWait(ctx, func(*Loop) {
		if ctx.Err() == nil {
			t.enter(turnCommitted)
		}
	})
	if err != nil {
		return err
	}
	return ctx.Err()
}

func (t *turn) begin() {
	t.began = time.Now()
	t.driver.pacer.launching[t] = true
	t.enter(turnActive)
	close(t.granted)
}

// enter changes the turn's state. That counts as progress, so it resets waited.
func (t *turn) enter(state turnState) {
	t.state = state
	t.waited = 0
	t.limit = max(minPatience, t.driver.pacer.patience)
	if t.timer != nil {
		t.timer.Stop()
	}
	if state != turnNone {
		t.timer = time.AfterFunc(turnTick, func() { t.runner.Post(t.tick) })
	}
}

// tick reports what the start is waiting for. If the start is stuck, tick sends CannotStart, which may hand the
// allocation back to the servers.
func (t *turn) tick(r *Loop) {
	if t.state == turnNone {
		return
	}
	t.timer.Reset(turnTick)
	t.waited += turnTick
	if t.counted && t.waited >= maxTurn {
		t.driver.pacer.adapt(t.waited)
		t.leaveGate()
	}
	switch {
	case t.state == turnQueued:
		t.reportProgress(r, reason.AwaitTurn.New())
	case !t.stuck():
		t.reportProgress(r, reason.SlowStart.New(t.driver.Name()))
	default:
		t.reportProgress(r, reason.StartStuck.New(t.driver.Name(), t.limit))
		r.StepIfChanged(r.allocs[t.ref.ID], instance.CannotStart{Ref: t.ref, Reason: t.reported})
	}
}

func (t *turn) stuck() bool { return t.state >= turnActive && t.waited >= t.limit }

func (t *turn) reportProgress(r *Loop, message api.Reason) {
	if message != t.reported {
		t.reported = message
		r.Send(t.ref, instance.Progress{Message: message})
	}
}

// abort cancels a start that is no longer needed. If the program will run anyway, it lets the start finish. The runner
// then stops the instance normally, before a successor gets its ports and volumes.
func (t *turn) abort(r *Loop) {
	if t.state != turnCommitted {
		t.cancel()
		return
	}
	if a := r.allocs[t.ref.ID]; t.stuck() && r.Policy(a).MayOverlap() {
		t.cancel()
	}
}

// end must be called when Start has returned and its context is done.
func (t *turn) end(started bool) {
	startedInTurn := t.state >= turnActive && started
	if startedInTurn || t.stuck() {
		p := &t.driver.pacer
		patience := 2 * min(t.waited, t.limit)
		if patience >= p.patience || time.Now().After(p.patientUntil) {
			p.patience = patience
			p.patientUntil = time.Now().Add(time.Hour)
		}
	}
	if started && t.counted {
		t.driver.pacer.adapt(time.Since(t.began))
	}
	t.release()
}

func (t *turn) release() {
	delete(t.driver.pacer.launching, t)
	t.reported = ""
	t.enter(turnNone)
	t.leaveGate()
}

func (t *turn) leaveGate() {
	if t.counted {
		t.counted = false
		t.driver.pacer.turns.Leave(t.job)
		t.driver.pacer.admit()
	}
}
