package wait

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/api/rest"
	"cube/command/cli"
)

const (
	// watchWait is the maximum duration of a blocking query. It bounds the time needed to detect a dead agent.
	watchWait = time.Minute
	// RetryPause is the time between retries.
	RetryPause = 500 * time.Millisecond
)

// Monitor displays job progress until each job's condition is met or can no longer be met. It stops early on timeout or
// Ctrl-C.
type Monitor struct {
	*cli.Session
	cluster api.Cluster
	screen  screen
	timeout cli.TimeoutFlag
	verbose bool
	printed map[string]bool // explanations that were already printed
	errors  startErrors
}

// NewMonitor returns a monitor that redraws its lines on a terminal, and otherwise prints each change.
func NewMonitor(s *cli.Session, cluster api.Cluster, timeout cli.TimeoutFlag, verbose bool) *Monitor {
	m := &Monitor{Session: s, cluster: cluster, timeout: timeout, verbose: verbose, printed: map[string]bool{},
		errors: startErrors{}}
	if s.Redraws() {
		m.screen = &terminalScreen{Session: s, verbose: verbose, started: s.Now()}
	} else {
		m.screen = &plainScreen{out: s.Stdout, now: s.Now, verbose: verbose, last: map[string]printedLine{},
			errors: m.errors}
	}
	return m
}

// showTasks makes the screen sum up the instances of each task, and leave out the tasks that don't change.
func (m *Monitor) showTasks() {
	switch screen := m.screen.(type) {
	case *terminalScreen:
		screen.changed = changedTasks{}
	case *plainScreen:
		m.screen = &milestoneScreen{plainScreen: screen, changed: changedTasks{}, told: map[string]milestoneLine{},
			troubles: map[[2]string]bool{}}
	}
}

// result is the outcome of waiting on a set of jobs.
type result struct {
	detached bool // the user pressed Ctrl-C
	timedOut bool
	outcomes map[string]outcome // outcomes holds each job's final outcome. It is nil if the user detached.
}

// failed reports whether a condition has not been met.
func (r result) failed() bool {
	for _, o := range r.outcomes {
		if o.state != met {
			return true
		}
	}
	return false
}

// observation is the result of a job query.
type observation struct {
	job    string
	status *api.JobStatus
	err    error
}

// wait watches the jobs until all conditions are resolved. If a callback is provided, it is called after each job
// query.
func (m *Monitor) wait(ctx context.Context, conditions map[string]condition, observed func(job string)) result {
	ctx, cancel := context.WithCancel(ctx)
	timeout := time.NewTimer(m.timeout.Duration)
	defer timeout.Stop()
	observations := make(chan observation)
	var watchers errgroup.Group
	for job := range conditions {
		watchers.Go(func() error {
			m.watch(ctx, job, observations)
			return nil
		})
	}
	defer func() {
		cancel()
		_ = watchers.Wait() // the watchers never return errors
	}()
	var refresh <-chan time.Time // The channel stays nil if the screen doesn't need periodic redraws.
	if every := m.screen.refreshEvery(); every > 0 {
		t := time.NewTicker(every)
		defer t.Stop()
		refresh = t.C
	}
	offline, late := false, false
	reached := milestones{}
	for {
		wasOffline := offline
		select {
		case <-ctx.Done():
			return result{detached: true}
		case <-timeout.C:
			late = true
		case o := <-observations:
			conditions[o.job].observe(o.status, o.err)
			offline = m.reportConnection(offline, o.err)
			if observed != nil {
				observed(o.job)
			}
		case <-refresh:
		}
		lines := linesOf(conditions)
		before := len(reached)
		reached.add(lines)
		if !m.verbose {
			m.errors.collect(lines)
		}
		m.screen.show(lines)
		outcomes, decided := checkAll(conditions, m.Now())
		if decided {
			return result{outcomes: outcomes}
		}
		progressed := len(reached) > before
		wentOffline := offline && !wasOffline
		ownDeadlines := haveDeadlines(outcomes)
		// A deployment may have used up the timeout long ago, so the timeout starts again when an outage begins.
		restartTimeout := progressed || (wentOffline && ownDeadlines)
		if restartTimeout && !m.timeout.Explicit {
			timeout.Reset(m.timeout.Duration)
			late = false
		}
		timeoutApplies := m.timeout.Explicit || offline || !ownDeadlines
		if late && timeoutApplies {
			return m.timeOut(conditions)
		}
	}
}

// milestones is the set of states that instances have been seen in. A new one is progress. An instance that keeps
// crashing or being replaced only repeats its states.
type milestones map[milestone]bool

type milestone struct {
	instance, phase, step string
	done                  bool
}

func (m milestones) add(lines []instanceLine) {
	for _, l := range lines {
		reached := milestone{instance: l.name, phase: l.phase, done: l.done}
		if l.phase == api.PhasePreparing.String() && l.restarts == 0 {
			reached.step = l.note // such as how much of the image has arrived
		}
		m[reached] = true
	}
}

// reportConnection prints a message when the connection to the servers is lost or restored. It reports whether the
// servers are currently unreachable.
func (m *Monitor) reportConnection(offline bool, err error) bool {
	now := api.IsOutage(err)
	switch {
	case now && !offline:
		m.screen.log(false, "Servers unreachable, retrying: "+cli.Printable(err.Error()))
	case !now && offline:
		m.screen.log(false, "Reconnected to the servers")
	}
	return now
}

// watch sends the job's status to the channel whenever it changes, until ctx is canceled.
func (m *Monitor) watch(ctx context.Context, job string, observations chan<- observation) {
	for status, err := range rest.WatchJob(ctx, m.cluster, job) {
		select {
		case observations <- observation{job, status, err}:
		case <-ctx.Done():
		}
	}
}

func (m *Monitor) timeOut(conditions map[string]condition) result {
	r := result{timedOut: true, outcomes: map[string]outcome{}}
	for job, c := range conditions {
		o := c.check(m.Now())
		if o.state == waiting {
			o = c.timedOut()
		}
		r.outcomes[job] = o
	}
	return r
}

// report prints the result and returns the command's error.
func (m *Monitor) report(r result, detached string) error {
	m.screen.finish()
	if r.detached {
		m.screen.log(true, detached)
		return nil
	}
	var err error
	for _, job := range cli.SortedKeys(r.outcomes) {
		o := r.outcomes[job]
		if o.state == met {
			m.screen.log(true, o.text())
			continue
		}
		err = cli.ExitCode(cli.ExitNotPlaced)
		text := o.text()
		if r.timedOut {
			text = fmt.Sprintf("Timed out after %s: %s", cli.Duration(m.timeout.Duration), o.summary)
		}
		m.screen.log(true, text)
		for _, line := range o.reasons {
			if !m.printed[line] {
				m.Print("    " + m.errors.abridge(line) + "\n")
			}
		}
	}
	return err
}

// capitalize returns s with its first letter in upper case.
func capitalize(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

func linesOf(conditions map[string]condition) []instanceLine {
	var lines []instanceLine
	for _, job := range cli.SortedKeys(conditions) {
		lines = append(lines, conditions[job].lines()...)
	}
	return lines
}

// checkAll returns the outcomes of all conditions, and reports whether all of them are resolved.
func checkAll(conditions map[string]condition, now time.Time) (outcomes map[string]outcome, decided bool) {
	outcomes, decided = map[string]outcome{}, true
	for job, c := range conditions {
		outcomes[job] = c.check(now)
		decided = decided && outcomes[job].state != waiting
	}
	return outcomes, decided
}

// haveDeadlines reports whether all pending conditions have their own deadlines.
func haveDeadlines(outcomes map[string]outcome) bool {
	for _, o := range outcomes {
		if o.state == waiting && !o.hasDeadline {
			return false
		}
	}
	return true
}

func indented(lines []string) string {
	var b strings.Builder
	for _, l := range lines {
		b.WriteString("    " + l + "\n")
	}
	return b.String()
}

// condition is what a monitor waits for, such as all instances of a job being healthy. It does not do I/O or read the
// clock. It is not safe for concurrent use.
type condition interface {
	// observe updates the condition with the result of a job query. status is nil if err is set.
	observe(status *api.JobStatus, err error)
	// lines returns the instances to show, in order.
	lines() []instanceLine
	check(now time.Time) outcome
	// timedOut returns the outcome to report if the wait times out.
	timedOut() outcome
}

// outcome is the result of checking a condition.
type outcome struct {
	state       conditionState
	summary     string   // summary starts with a lowercase letter. It is empty until the condition is resolved.
	advice      string   // follows the summary of a condition that is met; may end with a command
	reasons     []string // reasons explains why the condition is not met. The strings are safe to print.
	hasDeadline bool     // true if the wait is bounded by a deadline from the task file
}

// text returns the outcome as a heading.
func (o *outcome) text() string {
	text := capitalize(o.summary)
	if o.advice != "" {
		text += ". " + o.advice
	}
	return text
}

type conditionState int

const (
	waiting conditionState = iota
	met
	unmet // the condition is unlikely to ever be met
)

func metOutcome(format string, args ...any) outcome {
	return outcome{state: met, summary: fmt.Sprintf(format, args...)}
}

func (o outcome) withAdvice(advice string) outcome {
	o.advice = advice
	return o
}

func unmetOutcome(summary string, reasons ...string) outcome {
	return outcome{state: unmet, summary: summary, reasons: reasons}
}

// Log prints a line that stays on the screen. If heading is true, the line starts a new section.
func (m *Monitor) Log(heading bool, text string) { m.screen.log(heading, text) }

// NewMonitorFor is like NewMonitor. But if the flags ask for data, as -json does, the monitor prints to standard error.
func NewMonitorFor(s *cli.Session, c api.Cluster, r *cli.ReadFlags) *Monitor {
	m := NewMonitor(s, c, cli.TimeoutFlag{}, false)
	if r.PrintsData() {
		m.screen = &plainScreen{out: s.Stderr, now: s.Now}
	}
	return m
}
