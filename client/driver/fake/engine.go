// Package fake runs scripted instances in memory. An Engine plays the role of a container engine: it outlives the
// clients that use it, several clients can share it, and tests can inject faults. It uses the process's clock, which
// is virtual in a synctest bubble. All instances share one timer and need no goroutines, so a process can run a
// million of them.
package fake

import (
	"cmp"
	"container/heap"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"cube/api"
	"cube/client/driver"
)

// Engine holds the instances started by all drivers that share it. Its methods are safe for concurrent use.
type Engine struct {
	mu      sync.Mutex // guards the fields below
	owners  map[driver.Owner]*owner
	due     deadlines
	timer   *time.Timer // fires at the earliest deadline; created lazily
	serial  uint64
	scripts scripts
	ports   map[int]bool
	broken  string
	noRules atomic.Bool // see LoseRules
	waiting func(op string, key driver.Key) <-chan struct{}

	startTime  atomic.Int64 // see SlowStarts
	answerTime atomic.Int64 // see SlowAnswers

	frozen      chan struct{} // closed by Recover; nil unless the engine is frozen
	unreported  []func()      // exits during an outage
	connections map[api.ID]int
}

// owner holds a single client's instances.
type owner struct {
	name      driver.Owner
	instances map[driver.Key]*instance
	kept      map[source][]instanceOutput // output of removed instances
	watches   []*watch
}

// source identifies a log source: an allocation's main task, or one of its sidecars or hooks.
type source struct {
	allocation api.ID
	part       string
}

// isRunning reports whether the instance with the given Handle.Data is running.
func (o *owner) isRunning(data string) bool {
	for _, i := range o.instances {
		if i.handle().Data == data {
			return i.exit == nil
		}
	}
	return false
}

// watch is an active Watch call.
type watch struct {
	ended func(driver.Handle, driver.Exit)
}

// instance is a simulated container. It is kept small because simulations run a million of them.
type instance struct {
	owner   *owner
	key     driver.Key
	serial  uint64
	job     string
	task    string
	version uint64
	script  *script
	started time.Time
	exit    *driver.Exit // nil while running
	// The gone channel is closed when the instance exits. It is created lazily by the first waiter.
	gone chan struct{}
	next *deadline // nil if the instance runs until it is stopped
}

func (i *instance) written() instanceOutput {
	return instanceOutput{i.script.lines, i.started, i.key.Run()}
}

// deadline records when an instance is scheduled to exit.
type deadline struct {
	at   time.Time
	i    *instance
	exit driver.Exit
	pos  int // the deadline's index in the heap
}

func NewEngine() *Engine {
	return &Engine{owners: map[driver.Owner]*owner{}, ports: map[int]bool{}, connections: map[api.ID]int{}}
}

// Driver returns a driver for the owner's instances.
func (e *Engine) Driver(o driver.Owner) *Driver { return &Driver{engine: e, owner: o} }

// Kill makes an allocation's main instance exit with the given status, regardless of its owner. It returns false if no
// instance is running.
func (e *Engine) Kill(allocation api.ID, x driver.Exit) (ok bool) {
	return e.KillPart(allocation, "", x)
}

// KillPart is like Kill, but for a sidecar or hook.
func (e *Engine) KillPart(allocation api.ID, part string, x driver.Exit) (ok bool) {
	e.mu.Lock()
	var ended []func()
	for _, o := range e.owners {
		for _, i := range o.instances {
			if i.key.Allocation == allocation && i.key.Part == part && i.exit == nil {
				ended = append(ended, e.end(i, x))
			}
		}
	}
	e.mu.Unlock()
	for _, notify := range ended {
		notify()
	}
	return len(ended) > 0
}

// Erase deletes all of an allocation's instances without reporting any exits, as if a user had removed the containers
// manually.
func (e *Engine) Erase(allocation api.ID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, o := range e.owners {
		for key, i := range o.instances {
			if key.Allocation == allocation {
				e.forget(i)
			}
		}
	}
}

// Owners returns all owners that have used the engine, sorted by ID.
func (e *Engine) Owners() []driver.Owner {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.SortedFunc(maps.Keys(e.owners), func(a, b driver.Owner) int {
		return cmp.Or(cmp.Compare(a.ClusterID, b.ClusterID), cmp.Compare(a.NodeID, b.NodeID))
	})
}

// Instances returns the owner's instances, sorted by key.
func (e *Engine) Instances(o driver.Owner) []driver.Instance {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.list(o)
}

// Count returns the total and running instance counts across all owners.
func (e *Engine) Count() (all, running int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, o := range e.owners {
		all += len(o.instances)
		for _, i := range o.instances {
			if i.exit == nil {
				running++
			}
		}
	}
	return all, running
}

// TakePort simulates another program binding or releasing a host port. Instances that need a bound port fail to start.
func (e *Engine) TakePort(port int, taken bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ports[port] = taken
}

// Break makes all calls fail with the given reason, as if the engine were down. Running instances are unaffected. Call
// Recover to restore normal operation.
func (e *Engine) Break(reason string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.broken = reason
}

// Hang installs a hook that runs before each call to Start, Stop, Remove or List. For List calls, the hook receives a
// zero key. The call blocks until the channel returned by the hook is closed or the call's context is done. If the hook
// returns nil, the call does not block.
func (e *Engine) Hang(wait func(op string, key driver.Key) <-chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.waiting = wait
}

// ownerState returns the state for the given owner, creating it if necessary. The caller must hold mu.
func (e *Engine) ownerState(name driver.Owner) *owner {
	o := e.owners[name]
	if o == nil {
		o = &owner{name: name, instances: map[driver.Key]*instance{}}
		e.owners[name] = o
	}
	return o
}

func (e *Engine) list(name driver.Owner) []driver.Instance {
	o := e.owners[name]
	if o == nil {
		return nil
	}
	out := make([]driver.Instance, 0, len(o.instances))
	for _, i := range o.instances {
		out = append(out, i.view())
	}
	slices.SortFunc(out, func(a, b driver.Instance) int {
		ka, kb := a.Handle.Key, b.Handle.Key
		return cmp.Or(cmp.Compare(ka.Allocation, kb.Allocation), cmp.Compare(ka.Part, kb.Part),
			cmp.Compare(ka.Of, kb.Of), cmp.Compare(ka.Restarts, kb.Restarts))
	})
	return out
}

func (i *instance) handle() driver.Handle {
	return driver.Handle{Key: i.key, Data: fmt.Sprintf("fake-%d", i.serial)}
}

func (i *instance) view() driver.Instance {
	in := driver.Instance{Handle: i.handle(), Job: i.job, Task: i.task, Version: i.version, Running: i.exit == nil,
		StartedAt: i.started}
	if i.exit != nil {
		x := *i.exit
		in.Exit = &x
	}
	return in
}

// end marks an instance as exited and returns a function that notifies the watchers. The caller must hold mu and must
// call the returned function after releasing the lock.
func (e *Engine) end(i *instance, x driver.Exit) (notify func()) {
	e.cancel(i)
	if x.FinishedAt.IsZero() {
		x.FinishedAt = time.Now()
	}
	i.exit = &x
	if i.gone != nil {
		close(i.gone)
		i.gone = nil
	}
	watches, h := slices.Clone(i.owner.watches), i.handle()
	notify = func() {
		for _, w := range watches {
			w.ended(h, x)
		}
	}
	if e.broken != "" || e.frozen != nil {
		e.unreported = append(e.unreported, notify)
		return func() {}
	}
	return notify
}

// forget deletes an instance. The caller must hold mu.
func (e *Engine) forget(i *instance) {
	e.cancel(i)
	if i.gone != nil {
		close(i.gone)
		i.gone = nil
	}
	delete(i.owner.instances, i.key)
}

// wait returns a channel that is closed when the running instance exits. The caller must hold mu.
func (i *instance) wait() <-chan struct{} {
	if i.gone == nil {
		i.gone = make(chan struct{})
	}
	return i.gone
}

// scheduleExit makes the instance exit after d, unless it is already due to exit sooner. The caller must hold mu.
func (e *Engine) scheduleExit(i *instance, d time.Duration, x driver.Exit) *deadline {
	at := time.Now().Add(d)
	if i.next != nil {
		if !at.Before(i.next.at) {
			return i.next
		}
		e.cancel(i)
	}
	i.next = &deadline{at: at, i: i, exit: x}
	heap.Push(&e.due, i.next)
	e.arm()
	return i.next
}

func (e *Engine) cancel(i *instance) {
	if i.next != nil {
		heap.Remove(&e.due, i.next.pos)
		i.next = nil
	}
}

// arm sets the timer to fire at the earliest deadline. The caller must hold mu.
func (e *Engine) arm() {
	if len(e.due) == 0 {
		return
	}
	wait := max(0, time.Until(e.due[0].at))
	if e.timer == nil {
		e.timer = time.AfterFunc(wait, e.fire)
		return
	}
	e.timer.Reset(wait)
}

// fire terminates all instances whose deadlines have passed.
func (e *Engine) fire() {
	e.mu.Lock()
	var ended []func()
	now := time.Now()
	for len(e.due) > 0 && !e.due[0].at.After(now) {
		d := e.due[0]
		x := d.exit
		x.FinishedAt = d.at
		ended = append(ended, e.end(d.i, x))
	}
	e.arm()
	e.mu.Unlock()
	for _, notify := range ended {
		notify()
	}
}

// killed returns the exit status of an instance killed by SIGKILL.
func killed() driver.Exit {
	return driver.Exit{Code: 128 + int(syscall.SIGKILL), Signal: int(syscall.SIGKILL)}
}

// deadlines is a heap, ordered by time.
type deadlines []*deadline

func (h deadlines) Len() int           { return len(h) }
func (h deadlines) Less(i, j int) bool { return h[i].at.Before(h[j].at) }
func (h deadlines) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].pos, h[j].pos = i, j
}
func (h *deadlines) Push(x any) {
	d := x.(*deadline)
	d.pos = len(*h)
	*h = append(*h, d)
}
func (h *deadlines) Pop() any {
	old := *h
	d := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return d
}
