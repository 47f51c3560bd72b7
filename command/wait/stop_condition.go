package wait

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/command/cli"
)

// stopCondition is met when a job, or one of its tasks or allocations, has stopped.
type stopCondition struct {
	allocation string // allocation ID, or empty to wait for the whole job
	task       string // set to wait for a task that was scaled to 0
	name       string // display name, such as `job "web"`

	status  *api.JobStatus
	readErr error
	shown   map[string]bool // IDs of allocations seen running; only these are displayed
	since   time.Time       // of the first check
}

func newStopCondition(allocation, what string) *stopCondition {
	return &stopCondition{allocation: allocation, name: what, shown: map[string]bool{}}
}

func (c *stopCondition) observe(status *api.JobStatus, err error) {
	if err != nil {
		if !api.IsTransient(err) {
			c.readErr = err
		}
		return
	}
	c.status = status
	for _, a := range c.instances() {
		if !a.Phase.Terminal() {
			c.shown[a.ID] = true
		}
	}
}

func (c *stopCondition) instances() []*api.Allocation {
	if c.task != "" {
		other := func(a *api.Allocation) bool { return a.Task != c.task }
		return slices.DeleteFunc(slices.Clone(c.status.Allocations), other)
	}
	if c.allocation == "" {
		return c.status.Allocations
	}
	for _, a := range c.status.Allocations {
		if a.ID == c.allocation {
			return []*api.Allocation{a}
		}
	}
	return nil
}

func (c *stopCondition) lines() []instanceLine {
	if c.status == nil {
		return nil
	}
	var out []instanceLine
	for _, a := range c.instances() {
		if !c.shown[a.ID] {
			continue
		}
		out = append(out, c.line(a))
	}
	return out
}

func (c *stopCondition) line(a *api.Allocation) instanceLine {
	line := lineOf(a)
	line.done = a.Phase.Terminal()
	if line.done {
		return line
	}
	if line.failedStart {
		line.note = "" // The note announces the next attempt, and its advice no longer applies after a stop.
	}
	if a.Desired == api.DesiredStop {
		line.phase = "stopping"
		return line
	}
	e := c.status.Evaluation
	stopsLater := e != nil && !e.WakeAt.IsZero()
	if c.allocation == "" && stopsLater {
		line.note = "stops after the tasks that depend on it"
	}
	return line
}

func (c *stopCondition) check(now time.Time) outcome {
	c.since = api.Earliest(c.since, now)
	switch {
	case api.CodeOf(c.readErr) == api.CodeNotFound: // the job has been purged
		return metOutcome("%s has stopped", c.name)
	case c.readErr != nil:
		return unmetOutcome("failed to read "+c.name, cli.Printable(c.readErr.Error()))
	case c.status == nil:
		return outcome{}
	case c.startedAgain():
		return unmetOutcome(c.name + " was started again")
	}
	for _, a := range c.instances() {
		if !a.Phase.Terminal() {
			return outcome{hasDeadline: now.Sub(c.since) < c.timeToStop()}
		}
	}
	for _, a := range c.instances() {
		if a.Phase == api.PhaseLost && c.shown[a.ID] {
			return metOutcome("%s is stopped, but %s may keep running until node %s recovers", c.name, a.Name,
				cli.Printable(a.NodeName))
		}
	}
	if len(c.shown) == 0 {
		return metOutcome("%s is stopped", c.name)
	}
	return metOutcome("%s has stopped", c.name)
}

func (c *stopCondition) startedAgain() bool {
	if c.status.Job.Stopped {
		return false
	}
	if c.task != "" {
		t := c.status.Job.Task(c.task)
		return t != nil && t.Count > 0
	}
	return c.allocation == ""
}

// timeToStop returns how long an orderly stop may take. Tasks that depend on each other stop one after the other.
func (c *stopCondition) timeToStop() time.Duration {
	total := time.Minute // for the nodes to hear of the stop, and to report it
	for _, t := range c.status.Job.Tasks {
		total += t.TimeToStop()
	}
	return total
}

func (c *stopCondition) timedOut() outcome {
	result := unmetOutcome(c.name + " has not stopped yet")
	if c.status == nil {
		return result
	}
	for _, a := range c.instances() {
		if !a.Phase.Terminal() {
			text := fmt.Sprintf("%s on %s is %s: %s", a.Name, cli.OrNone(a.NodeName), a.Phase, a.Message)
			result.reasons = append(result.reasons, cli.Printable(strings.TrimSuffix(text, ": ")))
		}
	}
	return result
}
