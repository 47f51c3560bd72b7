// Package health runs the health checks that are due, and explains why a port can't be reached. Package probe speaks
// the protocols.
package health

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/fingerprint"
	"cube/client/core/instance"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/client/workloads/health/probe"
	"cube/internal/lib/signal"
	"cube/internal/lib/watchdog"
)

// Config holds what a Checker needs.
type Config struct {
	Node  *fingerprint.Node
	Probe func(context.Context, *api.Check, probe.Target) (failure string) // see probe.Prober
	// Redactor returns a function that removes an allocation's secrets from its output.
	Redactor func(*runner.Loop, api.ID) func(string) string
	// SensitiveValues returns an allocation's decrypted values, or nil until the node has them.
	SensitiveValues func(*runner.Loop, api.ID) api.SensitiveValues
}

// Checker runs the checks that are due, and queues those that exceed MaxProbes.
type Checker struct {
	cfg    Config
	probes runner.Gate[probeRequest] // only used by methods that take the runner.Loop
}

// New returns a Checker.
func New(cfg Config) *Checker {
	return &Checker{cfg: cfg, probes: runner.Gate[probeRequest]{Limit: MaxProbes}}
}

// Feature makes the runner pass on the checks that are due.
func (p *Checker) Feature() *runner.Feature {
	return &runner.Feature{CheckDue: p.probe}
}

// MaxProbes limits the number of concurrent probes on a node. It is high enough for hundreds of instances, even if all
// their checks time out, but keeps a node with thousands of instances from spending all its time probing.
const MaxProbes = 64

// probeRequest describes a probe that is due.
type probeRequest struct {
	key     driver.Key
	version uint64 // job version that defines the check
	check   int    // index of the check in the task
}

// probe starts a probe for one of the allocation's checks. If too many probes are in flight, the probe is queued.
func (p *Checker) probe(r *runner.Loop, a *instance.Allocation, check int) {
	q := probeRequest{key: a.Key(), version: a.Version(), check: check}
	task := r.Task(a)
	policy := r.Policy(a)
	if task == nil || policy == nil || q.check >= len(policy.Checks) {
		return
	}
	if pause := r.PauseOf(a); pause != nil {
		pause.Defer(r, func(r *runner.Loop) { p.retryProbe(r, q) })
		return
	}
	c := new(policy.Checks[q.check])
	if len(task.SensitiveValues) > 0 && slices.Contains(c.Command, api.RedactedValue) {
		values := p.cfg.SensitiveValues(r, a.ID())
		if values == nil {
			// The agent has restarted and has not fetched the values yet. Don't count that as a failed check.
			p.retryLater(r, q)
			return
		}
		c.Command = values.List(c.CommandField(), c.Command)
	}
	job := a.Job()
	if !p.probes.Take(job) {
		p.probes.Enqueue(job, q)
		return
	}
	if c.Type == api.CheckImage {
		p.inspectImage(r, a, q)
		return
	}
	diagnose := p.portDiagnosis(r, a, c.Port)
	var unchecked []publishedPort
	if !policy.DefaultChecks && !c.RoutingOnly {
		for _, label := range task.UncheckedPublishedPorts() {
			unchecked = append(unchecked, publishedPort{p.portDiagnosis(r, a, label), awaitsVisitors(r, a, label)})
		}
	}
	target := p.probeTarget(r, a, c)
	if task.Confidential() {
		target.Redact = p.cfg.Redactor(r, a.ID())
	}
	running, pingEngine := r.Context(), r.EnginePing(a)
	r.Go(func(r *runner.Handle) {
		start := time.Now()
		failure := runProbe(policy.DefaultChecks, diagnose, func() string { return p.connect(running, c, target) })
		if failure == "" {
			failure = findUnreachableListener(unchecked)
		}
		engineMatters := c.Type == api.CheckExec || c.RestartAfter > 0 // Commands and restarts need the engine.
		if failure != "" && engineMatters {
			pingEngine(r)
		}
		r.Post(func(r *runner.Loop) {
			p.probes.Leave(job)
			p.applyResult(r, q, start, failure)
			p.startQueuedProbes(r)
		})
	})
}

// inspectImage is the probe of an image check. The caller has taken a place among the probes.
func (p *Checker) inspectImage(r *runner.Loop, a *instance.Allocation, q probeRequest) {
	checker, _ := r.Driver(a).(driver.ImageChecker)
	job, handle := a.Job(), a.Instance()
	running, pingEngine := r.Context(), r.EnginePing(a)
	r.Go(func(r *runner.Handle) {
		var found *api.Check
		var err error
		if checker != nil {
			found, err = checker.ImageCheck(running, handle)
		}
		var event instance.Event = instance.ImageInspected{Key: q.key, Check: found}
		if err != nil {
			pingEngine(r)
			event = instance.Probed{Key: q.key, Version: q.version, Began: time.Now(), Failure: err.Error()}
		}
		r.Post(func(r *runner.Loop) {
			p.probes.Leave(job)
			if a := r.Allocation(q.key.Allocation); a != nil {
				r.Step(a, event)
			}
			p.startQueuedProbes(r)
		})
	})
}

// launchTimeout is how long an engine may take to launch a check's command.
const launchTimeout = time.Minute

// probeTarget is what a probe looks at.
type probeTarget struct {
	probe.Target
	driver driver.Driver // nil unless the check runs a command
	handle driver.Handle
}

// connect probes the target once. The check's timeout only counts time that the program has had: not a pause of the
// machine, and not the time that the engine needs to launch a command.
func (p *Checker) connect(ctx context.Context, c *api.Check, t probeTarget) (failure string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := watchdog.AfterFunc(c.Timeout, cancel)
	defer timeout.Stop()
	launching := func() func() {
		timeout.Reset(launchTimeout)
		return func() { timeout.Reset(c.Timeout) }
	}
	if t.driver != nil {
		t.Exec = func(ctx context.Context, command []string, out io.Writer) (int, error) {
			return t.driver.Exec(ctx, t.handle,
				&driver.ExecRequest{Command: command, Stdout: out, Stderr: out, Launching: launching})
		}
	}
	return p.cfg.Probe(ctx, c, t.Target)
}

// startQueuedProbes starts queued probes up to the concurrency limit. It drops probes for instances that are no longer
// running.
func (p *Checker) startQueuedProbes(r *runner.Loop) {
	for q, ok := p.probes.Dequeue(); ok; q, ok = p.probes.Dequeue() {
		p.retryProbe(r, q)
	}
}

func (p *Checker) retryLater(r *runner.Loop, q probeRequest) {
	ctx := r.Context()
	r.Go(func(r *runner.Handle) {
		if signal.Pause(ctx, time.Second) {
			r.Post(func(r *runner.Loop) { p.retryProbe(r, q) })
		}
	})
}

// applyResult passes a probe's result to its allocation. A failure during a pause doesn't count, so it probes again.
func (p *Checker) applyResult(r *runner.Loop, q probeRequest, start time.Time, failure string) {
	a := r.Allocation(q.key.Allocation)
	if a == nil {
		return
	}
	if failure != "" && r.PausedSince(a, start) {
		p.retryProbe(r, q)
		return
	}
	r.StepIfChanged(a, instance.Probed{Key: q.key, Version: q.version, Check: q.check, Began: start, Failure: failure})
}

func (p *Checker) retryProbe(r *runner.Loop, q probeRequest) {
	a := r.Allocation(q.key.Allocation)
	if a == nil || a.Stage() != instance.StageRunning {
		return
	}
	if a.Key() == q.key && a.Version() == q.version {
		p.probe(r, a, q.check)
	}
}

// probeTarget returns the target to probe for check c.
func (p *Checker) probeTarget(r *runner.Loop, a *instance.Allocation, c *api.Check) (t probeTarget) {
	if d := r.Driver(a); d != nil && !r.EngineDown(a) && c.Type == api.CheckExec {
		t.driver, t.handle = d, a.Instance()
	}
	for _, b := range a.Ports() {
		if b.Label == c.Port {
			t.Address = net.JoinHostPort(p.cfg.Node.Describe().PortAddress(), strconv.Itoa(b.Host))
			t.Dial = loopbackDialer(r, a, b)
		}
	}
	return t
}

// loopbackDialer connects from within a rehearsal's container, which only has a loopback interface. It
// returns nil for all other allocations.
func loopbackDialer(r *runner.Loop, a *instance.Allocation, b api.PortBinding) func(context.Context) (net.Conn, error) {
	d, ok := r.Driver(a).(driver.PortDialer)
	if !ok || r.Job(a).Rehearsal() == nil {
		return nil
	}
	handle := a.Instance()
	return func(ctx context.Context) (net.Conn, error) {
		return d.DialPort(ctx, handle, uint16(cmp.Or(b.To, b.Host)))
	}
}

const (
	// listingTimeout keeps a hung engine from delaying a probe for long.
	listingTimeout = time.Second
	// maxListedSockets keeps a message on one line.
	maxListedSockets = 3
)

// portDiagnosis looks at an instance's sockets. It returns why a port can't be reached, or "" if the instance listens
// on it. known is false if the sockets can't be seen.
type portDiagnosis func() (problem api.Reason, known bool)

// runProbe returns the result of connect, explained by the instance's sockets where possible.
//
// A default check only connects if it sees no suitable socket. The program never asked for these connections: it may
// log each one, close it at once, or block the node after a hundred of them, as MySQL does.
func runProbe(isDefault bool, diagnose portDiagnosis, connect func() string) (failure string) {
	if isDefault {
		if problem, known := diagnose(); known && problem == "" {
			return ""
		}
	}
	failure = connect()
	if failure == "" {
		return ""
	}
	problem, _ := diagnose()
	return cmp.Or(string(problem), failure)
}

// publishedPort is a port to which none of the task's own checks connects.
type publishedPort struct {
	diagnose       portDiagnosis
	awaitsVisitors bool
}

// awaitsVisitors reports whether a port has a route, which will send it requests once the instance is healthy.
func awaitsVisitors(r *runner.Loop, a *instance.Allocation, label string) bool {
	routed := slices.ContainsFunc(r.Task(a).Routes, func(route api.Route) bool { return route.Port == label })
	return routed && a.Status().Health != api.HealthHealthy
}

// findUnreachableListener returns a failure if the program listens, but not where the edge calls it: on another
// address, or on another port than its route's. A check can pass in spite of that, as 'curl localhost' does inside of
// the instance.
func findUnreachableListener(ports []publishedPort) (failure string) {
	for _, port := range ports {
		problem, _ := port.diagnose()
		if reason.Has(problem, reason.OtherAddress) || (port.awaitsVisitors && reason.Has(problem, reason.OtherPort)) {
			return string(problem)
		}
	}
	return ""
}

// portDiagnosis returns the diagnosis for a port. Unlike this method, it may be called on any goroutine.
func (p *Checker) portDiagnosis(r *runner.Loop, a *instance.Allocation, label string) portDiagnosis {
	var lister driver.SocketLister
	if d := r.Driver(a); d != nil && !r.EngineDown(a) {
		lister, _ = d.(driver.SocketLister)
	}
	running := r.Context()
	handle, ports := a.Instance(), a.Ports()
	i := slices.IndexFunc(ports, func(b api.PortBinding) bool { return b.Label == label })
	tcp := &api.Check{Type: api.CheckTCP, Port: label, Timeout: api.DefaultCheckTimeout}
	target := p.probeTarget(r, a, tcp)
	connects := func() bool { return p.connect(running, tcp, target) == "" }
	tryIPv6 := awaitsVisitors(r, a, label) // A web server doesn't mind a few empty connections at its start.
	return func() (api.Reason, bool) {
		if lister == nil || i < 0 {
			return "", false
		}
		ctx, cancel := watchdog.WithTimeout(running, listingTimeout)
		defer cancel()
		sockets, err := lister.Listening(ctx, handle, ports)
		if err != nil {
			return "", false
		}
		return portProblem(sockets, ports[i], ports, p.cfg.Node.Describe().PortAddress(), tryIPv6, connects), true
	}
}

// portProblem returns why the wanted port can't be reached at the node's address, or "" if it can.
//
// If the program listens on only one of its addresses, the sockets don't show whether the node's port leads there. Only
// then does portProblem call connects, which tries it. With tryIPv6, the same goes for [::], which may refuse IPv4.
func portProblem(s driver.Sockets, wanted api.PortBinding, all []api.PortBinding, node string, tryIPv6 bool,
	connects func() bool) api.Reason {
	number := func(b api.PortBinding) int {
		if s.OnHost {
			return b.Host
		}
		return cmp.Or(b.To, b.Host)
	}
	var single netip.AddrPort // on the right port, but not on all addresses
	var others []string
	for _, local := range slices.SortedFunc(slices.Values(s.Addresses), netip.AddrPort.Compare) {
		port := int(local.Port())
		if !s.OnHost && local.Addr().String() == "127.0.0.11" {
			continue // Docker's resolver, not the program
		}
		switch {
		case port != number(wanted):
			// Another of the task's ports is no sign of a mistake.
			if !slices.ContainsFunc(all, func(b api.PortBinding) bool { return number(b) == port }) {
				others = append(others, local.String())
			}
		case tryIPv6 && local.Addr() == netip.IPv6Unspecified():
			single = cmp.Or(single, local)
		case local.Addr().Unmap().IsUnspecified(), s.OnHost && local.Addr().String() == node:
			return ""
		default:
			single = cmp.Or(single, local)
		}
	}
	others = slices.Compact(others)
	switch {
	case single.IsValid() && connects():
		return ""
	case single.IsValid():
		return reason.OtherAddress.New(single, number(wanted))
	case len(others) > 0:
		others = others[:min(len(others), maxListedSockets)]
		return reason.OtherPort.New(strings.Join(others, " and "), number(wanted))
	}
	return reason.NotListening.New(number(wanted))
}
