package cubetest

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/client/driver"
	"cube/client/driver/fake"
)

const pieceTime = 20 * time.Second

// workLog records what the machines do with batch work, and judges each start.
type workLog struct {
	story *dataModel

	mu       sync.Mutex // guards the fields below
	attempts []*attempt
	limits   map[string]int  // the highest parallel that each job has had
	faulty   map[string]bool // by machine
}

// attempt is one start of a piece of work.
type attempt struct {
	workDriver
	job, task string // a run counts for its parent
	piece     string // a run's name, or TASK[SLOT]
	id, token string // of its instance
	tokenFile string
	handle    driver.Handle
	started   time.Time

	interrupted bool // it was stopped, or has failed
	retried     bool // its instance has started again, with the same handle
	unseen      bool // its machine has had a fault, so the servers may have given up on it
	repeatable  bool // the operator has asked for it again
}

func (a *attempt) running() bool { return !a.retried && a.Alive(a.handle) }

func (w *workLog) start(now *attempt) {
	w.mu.Lock()
	defer w.mu.Unlock()
	same := func(a *attempt) bool { return a.id == now.id && a.started.Equal(now.started) }
	if slices.ContainsFunc(w.attempts, same) {
		return // The agent has repeated its call.
	}
	w.story.tell("    %s starts %s", now.machine, now.piece)
	now.unseen = w.faulty[now.machine]
	var others []string
	for _, a := range w.attempts {
		a.retried = a.retried || a.id == now.id
		if a.unseen || now.unseen {
			continue
		}
		if a.piece == now.piece && (a.running() || (!a.interrupted && !a.repeatable)) {
			w.story.fail("%s runs twice", now.piece)
		}
		if a.task == now.task && a.running() {
			others = append(others, a.piece)
		}
	}
	if len(others) >= w.limits[now.job] {
		w.story.fail("too many at once: %s starts beside %s", now.piece, others)
	}
	w.attempts = append(w.attempts, now)
}

func (w *workLog) each(do func(*attempt)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.attempts {
		do(a)
	}
}

func (w *workLog) find(match func(*attempt) bool) (found []attempt) {
	w.each(func(a *attempt) {
		if match(a) {
			found = append(found, *a)
		}
	})
	return found
}

func (w *workLog) isDone(piece string) bool {
	return w.find(func(a *attempt) bool { return a.piece == piece && !a.interrupted && !a.running() }) != nil
}

func (w *workLog) allow(job string, parallel int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.limits[job] = max(w.limits[job], parallel)
}

// allowRepeats lets the given run, or the pieces of the given task, start over.
func (w *workLog) allowRepeats(taskOrRun string) {
	w.each(func(a *attempt) { a.repeatable = a.repeatable || a.task == taskOrRun || a.piece == taskOrRun })
}

// allowRaces is for a command that stops pieces. One that ends at that moment counts as stopped, so it runs again.
func (w *workLog) allowRaces() {
	w.each(func(a *attempt) { a.repeatable = a.repeatable || (time.Since(a.started)-pieceTime).Abs() < time.Second })
}

func (w *workLog) interrupt(machine string, h driver.Handle) {
	w.each(func(a *attempt) {
		a.interrupted = a.interrupted || (a.machine == machine && a.handle == h && a.running())
	})
}

func (w *workLog) setFaulty(machine string, faulty bool) {
	const reported = pieceTime + 15*time.Second // A report may have to wait for a leader.
	w.mu.Lock()
	w.faulty[machine] = faulty
	w.mu.Unlock()
	w.each(func(a *attempt) { a.unseen = a.unseen || (a.machine == machine && time.Since(a.started) < reported) })
}

// workDriver tells the log about starts and stops.
type workDriver struct {
	*fake.Driver
	log     *workLog
	machine string
}

func (d workDriver) Start(ctx context.Context, c *driver.Config,
	progress driver.Progress) (driver.Handle, time.Time, error) {
	h, started, err := d.Driver.Start(ctx, c, progress)
	if err != nil {
		return h, started, err
	}
	a := &attempt{workDriver: d, task: c.Task, piece: c.Job, id: c.ID, handle: h, started: started}
	a.job, _, _ = strings.Cut(c.Job, "-")
	if a.job == c.Job {
		a.piece = fmt.Sprintf("%s[%d]", c.Task, c.Slot)
	}
	path := c.Env["CUBE_TOKEN_FILE"]
	for _, v := range c.Volumes {
		path = strings.Replace(path, v.Destination, v.Path, 1)
	}
	token, _ := os.ReadFile(path) // Runs have none.
	a.token = string(token)
	a.tokenFile = path
	if chosen := c.Env["CUBE_META_node"]; chosen != "" && chosen != d.machine {
		d.log.story.fail("%s starts on %s instead of %s", a.piece, d.machine, chosen)
	}
	d.log.start(a)
	return h, started, nil
}

func (d workDriver) Stop(ctx context.Context, h driver.Handle, sig string, timeout time.Duration) (bool, error) {
	d.log.interrupt(d.machine, h)
	return d.Driver.Stop(ctx, h, sig, timeout)
}
