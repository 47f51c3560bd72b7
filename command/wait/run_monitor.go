package wait

import (
	"context"
	"fmt"
	"strings"

	"cube/api"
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

	notedSlowStart bool // noteSlowStart has printed its note
	sawRollback    bool // see rereadOthers
}

func newRunMonitor(s *cli.Session, cluster api.Cluster, o *RunFlags) *runMonitor {
	return &runMonitor{Monitor: NewMonitor(s, cluster, o.Timeout, o.Verbose), jobs: map[string]*runCondition{},
		explained: map[string]string{}, secret: o.Secret}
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
	detached := fmt.Sprintf("Detached. To check the job, run 'cube task status %s'",
		m.HintName(cli.SortedKeys(m.jobs)[0]))
	r := m.wait(ctx, conditions, func(job string) { m.onUpdate(ctx, job) })
	return m.report(r, detached)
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
		text := fmt.Sprintf("Submitted job %q version %d%s", j.Name, j.Version, evaluationNote(j.Evaluation, o.Verbose))
		if !j.Changed {
			text = fmt.Sprintf("No changes: job %q is at version %d", j.Name, j.Version)
		}
		m.screen.log(true, text)
	}
	if len(m.jobs) == 0 {
		m.screen.log(true, "Nothing to run: the file defines no tasks")
		return nil
	}
	if err := m.run(ctx); err != nil {
		m.troubleshoot(ctx)
		return err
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
	if o.ShowAddresses && ctx.Err() == nil {
		m.printAddresses(ctx)
	}
	return nil
}

// onUpdate prints new placement failures for the job.
func (m *runMonitor) onUpdate(ctx context.Context, job string) {
	c := m.jobs[job]
	superseded := c.status != nil && c.status.Job.Version > c.version
	if superseded && !m.sawRollback {
		m.rereadOthers(ctx)
	}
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
	lines := show.Explanations(e.Explanations)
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
