package wait

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/show"
)

// runMonitor waits for submitted jobs to be running. If they fail to start, it prints troubleshooting information.
type runMonitor struct {
	*Monitor
	jobs      map[string]*runCondition
	explained map[string]string // last placement failure printed for each job
	secret    string            // see RunFlags
	advised   bool              // adviseOnSecret has printed its advice
	crashes   []crash           // see noteCrashes
	began     time.Time

	notedSlowStart bool // noteSlowStart has printed its note
	sawRollback    bool // see rereadOthers
}

func newRunMonitor(s *cli.Session, cluster api.Cluster, o *RunFlags) *runMonitor {
	m := &runMonitor{Monitor: NewMonitor(s, cluster, o.Timeout, o.Verbose), jobs: map[string]*runCondition{},
		explained: map[string]string{}, secret: o.Secret, began: api.Earliest(o.Began, s.Now())}
	if !o.Verbose {
		m.showTasks()
	}
	return m
}

// add adds a job to wait for.
func (m *runMonitor) add(j api.RegisteredJob, dispatched bool) {
	c := newRunCondition(j)
	c.dispatched = dispatched
	c.hintName = m.HintName(j.Name)
	m.jobs[j.Name] = c
}

// run waits for all jobs.
func (m *runMonitor) run(ctx context.Context) error {
	conditions := map[string]condition{}
	for name, c := range m.jobs {
		conditions[name] = c
	}
	r := m.wait(ctx, conditions, func(job string) { m.onUpdate(ctx, job) })
	if r.detached {
		names := cli.SortedKeys(m.jobs)
		unfinished := slices.IndexFunc(names, func(job string) bool { return m.jobs[job].check(m.Now()).state != met })
		name := m.HintName(names[max(unfinished, 0)])
		return m.report(r, fmt.Sprintf("Detached. To check the job, run 'cube task status %s'", name))
	}
	if r.failed() && !m.verbose {
		m.printInstances()
	}
	m.abridge(r.outcomes)
	return m.report(r, "")
}

// maxInstanceLines is the number of instances that are listed after a failure.
const maxInstanceLines = 10

// printInstances replaces the tasks' lines with the state of each instance, so that the user sees what still runs.
func (m *runMonitor) printInstances() {
	m.screen.show(nil)
	m.screen.finish()
	var rows []row
	for _, job := range cli.SortedKeys(m.jobs) {
		status := m.jobs[job].status
		if status == nil || status.Job.Version > m.jobs[job].version { // Then the instances are another version's.
			continue
		}
		for _, a := range status.Allocations {
			failedNow := a.Phase == api.PhaseFailed && a.JobVersion == m.jobs[job].version && a.ReplacedBy == ""
			if a.Phase.Terminal() && !failedNow {
				continue
			}
			state := show.StateOf(a)
			cells := []string{a.Name, cli.OrNone(a.NodeName), state, fmt.Sprint("version ", a.JobVersion)}
			rows = append(rows, row{cells, phaseColor(state), state == "running"})
		}
	}
	for _, line := range render(m.Style, rows, maxInstanceLines) {
		m.Print(line + "\n")
	}
}

// abridge removes the outcomes of the jobs that were left alone, and adds the time to the last of the others. If all
// were left alone, one outcome says so.
func (m *runMonitor) abridge(outcomes map[string]outcome) {
	all := cli.SortedKeys(outcomes)
	advice := outcomes[all[0]].advice
	for _, job := range all {
		if outcomes[job].state == met && m.jobs[job].leftAlone() && !m.verbose {
			delete(outcomes, job)
		}
	}
	if len(outcomes) == 0 {
		outcomes[all[0]] = m.noChanges(all, advice)
	}
	for _, job := range slices.Backward(cli.SortedKeys(outcomes)) {
		if o := outcomes[job]; o.advice == "" { // Nothing must follow a command.
			o.summary += " (" + cli.Duration(m.Now().Sub(m.began)) + ")"
			outcomes[job] = o
			return
		}
	}
}

// noChanges is the outcome of a run that has left all its jobs alone. advice is that for the first.
func (m *runMonitor) noChanges(jobs []string, advice string) outcome {
	c := m.jobs[jobs[0]]
	switch {
	case len(jobs) > 1:
		return metOutcome("no changes: jobs %s are up to date", brief.List(jobs, 5))
	case c.status.Job.Launches():
		return metOutcome("%s", c.noChanges()).withAdvice(advice)
	}
	r := c.status.Readiness
	return metOutcome("%s, with %d of %d instances %s", c.noChanges(), r.Ready, r.Desired,
		wording.InstanceGoal(c.status))
}

// noteUnchanged says that a job has no changes, unless that is all there is to say about it.
func (m *runMonitor) noteUnchanged(c *runCondition) {
	text := capitalize(c.noChanges())
	if c.unchanged && !m.printed[text] && (m.verbose || !c.leftAlone()) {
		m.printed[text] = true
		m.screen.log(true, text)
	}
}

// rereadOthers reads the other jobs again after a rollback, because it may have rolled them back too. Otherwise, the
// wait could end with an old status that says that they are fine.
func (m *runMonitor) rereadOthers(ctx context.Context) {
	m.sawRollback = true
	for name, c := range m.jobs {
		if c.atAwaitedVersion() {
			status, _, err := m.cluster.Job(ctx, name, api.Query{})
			c.observe(status, err)
		}
	}
}

// ForRun blocks until the submitted jobs are running.
func ForRun(ctx context.Context, s *cli.Session, cluster api.Cluster, o *RunFlags, registered *api.Registered) error {
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	m := newRunMonitor(s, cluster, o)
	for _, j := range registered.Jobs {
		m.add(j, false)
		m.jobs[j.Name].unchanged = !j.Changed
		m.jobs[j.Name].submitted = registered.Index
		m.jobs[j.Name].awaitsBatch = o.AwaitsBatch
		m.jobs[j.Name].scale = o.Scale
		if j.Changed && o.Scale != nil { // That creates no version.
			m.screen.log(true, fmt.Sprintf("Scaling job %q%s", j.Name, evaluationNote(j.Evaluation, o.Verbose)))
		} else if j.Changed {
			m.screen.log(true,
				fmt.Sprintf("Submitted job %q version %d%s", j.Name, j.Version, evaluationNote(j.Evaluation, o.Verbose)))
		}
	}
	if len(m.jobs) == 0 {
		m.screen.log(true, "Nothing to run: the file defines no tasks")
		return nil
	}
	if err := m.run(ctx); err != nil {
		m.troubleshoot(ctx)
		return err
	}
	if o.ShowAddresses && ctx.Err() == nil {
		m.printAddresses(ctx)
	}
	m.printCrashes(ctx, nil)
	for _, j := range registered.Jobs {
		status := m.jobs[j.Name].status
		hasProblem := status != nil && status.Summary.WorkProblem != nil
		if hasProblem && !j.Changed { // A change may have just fixed the problem.
			s.PrintWarnings([]api.Problem{*status.Summary.WorkProblem})
		}
		if j.Changed && ctx.Err() == nil {
			if err := m.reportEarlierRuns(ctx, status); err != nil {
				return err
			}
		}
	}
	return nil
}

// onUpdate prints new placement failures for the job.
func (m *runMonitor) onUpdate(ctx context.Context, job string) {
	c := m.jobs[job]
	superseded := c.status != nil && c.status.Job.Version > c.version
	if superseded && !m.sawRollback {
		m.rereadOthers(ctx)
		if c.rolledBack() {
			m.screen.log(false, "The deployment has failed, so Cube goes back")
		}
	}
	m.noteUnchanged(c)
	m.adviseOnSecret(c)
	m.noteSlowStart(c)
	m.noteReleases(c)
	m.noteRefusals(c)
	m.noteCrashes(ctx, c)
	if !c.atAwaitedVersion() || c.status.Evaluation == nil {
		return
	}
	if text := c.status.Readiness.Summary; c.status.Job.Run.Queued && m.explained[job] != text {
		m.explained[job] = text
		m.screen.log(false, cli.Printable(text))
	}
	e := c.status.Evaluation
	if e.Status != api.EvalBlocked {
		return
	}
	explanations := e.Explanations
	if !m.verbose {
		explanations = slices.DeleteFunc(slices.Clone(explanations), c.isRoutine)
	}
	lines := show.Explanations(explanations)
	text := strings.Join(lines, "\n")
	if text == "" || m.explained[job] == text {
		return
	}
	m.explained[job] = text
	for _, line := range lines {
		m.screen.log(false, line)
		m.printed[line] = true
	}
}

// evaluationNote returns the evaluation's ID as a suffix for a message. Only -verbose shows it.
func evaluationNote(id string, verbose bool) string {
	if !verbose {
		return ""
	}
	return " (evaluation " + id + ")"
}
