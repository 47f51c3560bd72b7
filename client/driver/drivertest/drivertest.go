// Package drivertest is a conformance suite for driver.Driver implementations. Every driver calls Run from its tests.
package drivertest

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

// Program describes what a test instance does. Each driver translates it into an image or a command. The zero value
// runs until it receives a signal, and then exits with ExitCode.
type Program struct {
	// Lines is the number of lines to print at startup to stdout ("out 1", ...) and stderr ("err 1", ...).
	Lines int
	Serve bool // Serve makes the program listen on the "http" port and respond to GET / with status 200.
	// Show makes the program start by printing a line of JSON: {"Args": [], "Env": {}, "Dir": "", "UID": 0}.
	Show       bool
	Args       []string      // Args holds additional arguments, which are printed if the Show field is true.
	Ends       bool          // Ends makes the program exit on its own once After has elapsed.
	After      time.Duration // how long the program runs if the Ends field is true
	ExitCode   int
	IgnoreTerm bool   // ignores SIGTERM
	Memory     int    // MiB to allocate on SIGUSR1
	Get        string // Get is a URL for the program to poll. It prints the first response.

	// The following fields apply only to commands run with Exec.
	Echo bool // Echo makes the program copy stdin to stdout after printing its lines. It stops on EOF or a signal.
	// Size makes the program print the terminal size (e.g. 24x80) at startup and on each resize, until stdin is closed.
	Size bool
}

// Flags converts the program to arguments for the hello test binary. For programs that serve HTTP, the caller must add
// the port.
func (p Program) Flags() []string {
	flags := []string{"-lines", strconv.Itoa(p.Lines), "-exit-code", strconv.Itoa(p.ExitCode),
		"-memory", strconv.Itoa(p.Memory)}
	add := func(wanted bool, flag ...string) {
		if wanted {
			flags = append(flags, flag...)
		}
	}
	add(!p.Serve, "-listen", "none")
	add(p.Show, "-show")
	add(p.Ends, "-exit-after", p.After.String())
	add(p.IgnoreTerm, "-ignore-term")
	add(p.Echo, "-echo")
	add(p.Get != "", "-get", p.Get)
	add(p.Size, "-size")
	return append(flags, p.Args...)
}

// Open opens a driver for the given owner. All drivers returned by the same Open function share an engine. Opening a
// second driver for the same owner simulates an agent restart.
type Open func(t *testing.T, owner driver.Owner) driver.Driver

// Harness connects the tests to a driver.
type Harness struct {
	// Engine prepares an engine for one test. Each test calls it once.
	Engine func(t *testing.T) Open
	// Configure sets up c to run p. The fields that don't depend on p are already populated.
	Configure func(c *driver.Config, p Program)
	// Command returns the command line for running p with Exec.
	Command func(p Program) []string
	// Break modifies c to refer to an image or command that doesn't exist.
	Break func(c *driver.Config)
	// Only selects tests by their names, for a driver that can't run a Program. It is usually nil.
	Only *regexp.Regexp
	// These fields declare the driver's capabilities. Tests for unsupported features are skipped.
	Ports       bool // instances listen on real ports
	Surrounding bool // instances can print their arguments, environment and directory; see Program.Show
	OOM         bool // the driver enforces memory limits and reports OOM kills
	Counts      bool // resource usage can be measured
	Pauses      bool // the driver is a driver.Pauser
	Parts       bool // sidecars and hooks are supported
	Networks    bool // sidecars share the main instance's network; see Program.Serve and Program.Get
}

// testTimeout is the timeout for each test. It is generous because test machines can be slow and heavily loaded.
const testTimeout = 3 * time.Minute

// Run runs all tests.
func Run(t *testing.T, h Harness) {
	for _, c := range []struct {
		name string
		need bool
		test func(b *bench)
	}{
		// This test counts goroutines, so it must run first and cannot run in parallel with the others.
		{"idle instances use no goroutines", true, idleInstancesOwnNoGoroutine},
		{"fingerprint", true, fingerprintIsHealthy},
		{"options", true, unknownOptionsAreRejected},
		{"start runs an instance", true, startRuns},
		{"start is idempotent", true, startAdopts},
		{"concurrent starts create one instance", true, startsAtTheSameTime},
		{"start replaces an instance with different labels", true, startReplaces},
		{"a failed start leaves nothing behind", true, failedStart},
		{"a canceled start leaves nothing behind", true, cancelledStart},
		{"stop sends the signal", true, stopSendsSignal},
		{"stop kills after the timeout", true, stopKills},
		{"stop honors cancellation", true, stopEndsWithItsContext},
		{"stop and remove are idempotent", true, stopAndRemoveTwice},
		{"a call that hangs does not delay others", true, hungStopDoesNotBlockOthers},
		{"list filters by owner", true, listFilters},
		{"watch reports exits", true, watchReports},
		{"watch reports past exits", true, watchReportsPastExits},
		{"a restarted agent finds its instances", true, reattach},
		{"logs", true, logs},
		{"logs follow", true, logsFollow},
		{"logs of earlier runs come first", true, logsOfEarlierRuns},
		{"logs have timestamps", true, logTimestamps},
		{"exec returns code and output", true, execReturnsCodeAndOutput},
		{"exec reads stdin", true, execReadsStdin},
		{"exec ignores unread input", true, execIgnoresStdin},
		{"exec of a missing command", true, execOfMissingCommand},
		{"exec in a stopped instance", true, execInStoppedInstance},
		{"exec honors cancellation", true, execEndsWithItsContext},
		{"exec is killed with its instance", true, execEndsWithItsInstance},
		{"exec forwards signals", true, execSignals},
		{"exec with a terminal", true, execTerminal},
		{"concurrent execs", true, execsAtTheSameTime},
		{"exec sees the instance's environment", h.Surrounding, execSeesEnvironment},
		{"surroundings", h.Surrounding, programSeesEnvironment},
		{"a pause outlives the agent", h.Pauses, pauseOutlivesTheAgent},
		{"ports", h.Ports, ports},
		{"connections", h.Ports, connectionsAreCounted},
		{"out of memory", h.OOM, outOfMemory},
		{"the kernel knows the reservation", h.OOM && h.Surrounding, kernelSettings},
		{"usage", h.Counts, usageIsCounted},
		{"usage of a stopped instance", true, usageOfStoppedInstance},
		{"sidecars are separate instances", h.Parts, sidecarsAreInstances},
		{"a sidecar requires a running instance", h.Parts, sidecarNeedsRunningMain},
		{"a sidecar shares the network", h.Networks, sidecarSharesNetwork},
	} {
		if !c.need {
			continue
		}
		if h.Only != nil && !h.Only.MatchString(c.name) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			if c.name != "idle instances use no goroutines" {
				t.Parallel()
			}
			c.test(newBench(t, h))
		})
	}
}

// bench holds per-test state.
type bench struct {
	*testing.T
	h     Harness
	open  Open
	owner driver.Owner
	text  model.IDText
	ids   atomic.Uint32
	dir   string
	ctx   context.Context
}

func newBench(t *testing.T, h Harness) *bench {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	// Use a unique owner for each test, since tests in different packages share the same engine.
	owner := driver.Owner{ClusterID: "test-" + rand.Text(), NodeID: rand.Text()}
	return &bench{T: t, h: h, open: h.Engine(t), owner: owner, text: model.NewIDText(owner.ClusterID), dir: t.TempDir(),
		ctx: ctx}
}

// driver opens a driver. After the test, it removes all of the driver's instances and closes the driver.
func (b *bench) driver() driver.Driver { return b.driverOf(b.owner) }

func (b *bench) driverOf(owner driver.Owner) driver.Driver {
	b.Helper()
	d := b.open(b.T, owner)
	b.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
		defer cancel()
		left, err := d.List(ctx)
		if err != nil {
			b.Errorf("failed to list remaining instances: %v", err)
		}
		for _, i := range left {
			if _, err := d.Stop(ctx, i.Handle, "SIGKILL", 0); err != nil {
				b.Errorf("failed to stop a remaining instance: %v", err)
			}
			if err := d.Remove(ctx, i.Handle); err != nil {
				b.Errorf("failed to remove a remaining instance: %v", err)
			}
		}
		if err := d.Close(); err != nil {
			b.Errorf("close: %v", err)
		}
	})
	return d
}

// config returns a config for a new allocation that runs p.
func (b *bench) config(p Program) *driver.Config {
	b.Helper()
	id := api.MakeID(0, b.ids.Add(1))
	c := &driver.Config{
		Owner:     b.owner,
		Key:       driver.Key{Allocation: id},
		ID:        b.text.Format(id),
		Job:       "shop",
		Task:      "web",
		Slot:      uint32(id),
		Version:   1,
		Env:       map[string]string{"CUBE_TEST": "yes"},
		Network:   driver.Network{Address: "127.0.0.1"},
		Resources: api.Resources{CPU: 100, Memory: 64},
		Dir:       filepath.Join(b.dir, b.text.Format(id)),
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		b.Fatal(err)
	}
	b.h.Configure(c, p)
	return c
}

// next returns the config for the allocation's next restart, using p as the program.
func (b *bench) next(c *driver.Config, p Program) *driver.Config {
	n := *c
	n.Key.Restarts++
	n.Image = ""
	n.Command = ""
	n.Args = nil
	n.Options = nil
	b.h.Configure(&n, p)
	return &n
}

func (b *bench) start(d driver.Driver, c *driver.Config) (driver.Handle, time.Time) {
	b.Helper()
	h, at, err := d.Start(b.ctx, c, func(string) {})
	if err != nil {
		b.Fatalf("start %v: %v", c.Key, err)
	}
	return h, at
}

func (b *bench) stop(d driver.Driver, h driver.Handle, signal string, timeout time.Duration) {
	b.Helper()
	if _, err := d.Stop(b.ctx, h, signal, timeout); err != nil {
		b.Fatalf("stop %v: %v", h.Key, err)
	}
}

func (b *bench) remove(d driver.Driver, h driver.Handle) {
	b.Helper()
	if err := d.Remove(b.ctx, h); err != nil {
		b.Fatalf("remove %v: %v", h.Key, err)
	}
}

func (b *bench) list(d driver.Driver) []driver.Instance {
	b.Helper()
	l, err := d.List(b.ctx)
	if err != nil {
		b.Fatalf("list: %v", err)
	}
	return l
}

// onlyInstance asserts that the driver has exactly one instance and returns it.
func (b *bench) onlyInstance(d driver.Driver) driver.Instance {
	b.Helper()
	l := b.list(d)
	if len(l) != 1 {
		b.Fatalf("List returned %d instances, want 1: %+v", len(l), l)
	}
	return l[0]
}
