// Package runner owns the node's allocations. A single goroutine applies events, decides what to do next and issues
// driver calls. Each call runs in its own goroutine and posts the result back, so a hung call only blocks its own
// allocation.
//
// Code on that goroutine has the [Loop]. All other code has a [Handle], with which it posts functions. A [Feature]
// tells the runner when to call another package.
package runner

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/driverset"
	"cube/client/core/fingerprint"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/core/outbox"
	"cube/client/core/state"
	"cube/client/driver"
)

// Config holds what a Runner needs. DecodeJob and Resync are called on its goroutine, so they must not block.
type Config struct {
	NodeName string
	Node     *fingerprint.Node
	Drivers  *driverset.Set
	Outbox   *outbox.Outbox
	Dir      *state.Dir   // nil if the client has no data directory
	Saver    *state.Saver // nil if Dir is
	Log      hclog.Logger

	Dev    bool // stop and remove all instances at shutdown
	Starts int  // how many instances each driver may start at once

	DecodeJob func([]byte) (*api.Job, error)
	// Prepare puts an instance's files in place. Its errors are never blamed on the engine.
	Prepare func(context.Context, *launch.Request) (*driver.Config, error)
	// Start calls the driver.
	Start func(context.Context, *launch.Request, *driver.Config) (driver.Handle, time.Time, error)
	// Probe looks for an instance whose engine is down.
	Probe func(_ context.Context, _ *api.Check, address string) (failure string)
	// Resync makes the node register and fetch all assignments again.
	Resync func()
}

// shared is what both the Loop and its handles may use. It is safe for concurrent use.
type shared struct {
	cfg      Config
	features []*Feature // set before the loop starts
	mail     mailbox
	done     chan struct{}   // closed when the runner goroutine exits
	calls    context.Context // parent context for driver calls and watches; set before the first one
}

// Runner starts the loop, and says what it has left behind.
type Runner struct{ loop Loop }

// New returns a Runner. Functions that are posted to it wait until Run.
func New(cfg Config) *Runner {
	return &Runner{Loop{
		shared: &shared{cfg: cfg, mail: mailbox{wake: make(chan struct{}, 1)}, done: make(chan struct{})},
		allocs: map[api.ID]*instance.Allocation{}, specs: map[state.SpecKey]*spec{},
		drivers: map[string]*managedDriver{}, cancels: map[instance.Ref]context.CancelFunc{},
		pending: pendingStops{allocs: map[api.ID]struct{}{}}, watchers: map[api.ID]chan struct{}{},
		tooLarge: map[slotVersion]bool{},
	}}
}

// Handle returns the means by which other goroutines reach the loop.
func (r *Runner) Handle() *Handle { return &Handle{r.loop.shared} }

// Restore loads the allocations from state.db. Call it before Run.
func (r *Runner) Restore(s *state.Saved) { r.loop.restore(s) }

// Run runs the loop until ctx is done, and waits for the goroutines that it has started. Call it once.
func (r *Runner) Run(ctx context.Context, features ...*Feature) {
	r.loop.features = features
	r.loop.run(ctx)
}

// Remaining returns the allocations that have not ended. Don't call it during Run.
func (r *Runner) Remaining() (left []instance.State) {
	for _, a := range r.loop.allocs {
		if !a.Ended() {
			left = append(left, a.State())
		}
	}
	return left
}

// Listed reports whether the named driver has listed its instances. Don't call it during Run.
func (r *Runner) Listed(name string) bool {
	d := r.loop.drivers[name]
	return d != nil && d.listed
}
