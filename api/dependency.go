package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api/brief"
)

// Dependency makes a task wait for another task in the same job. New placements and updates are held until every
// instance of the other task meets the condition. If the condition later becomes false, running instances and their
// replacements are unaffected.
type Dependency struct {
	Task      string // required; name of the task to wait for
	Condition string
	// Timeout limits how long the task waits (see Deadline). Zero means no limit. If the timeout expires, the
	// deployment fails and the condition isn't rechecked until something else triggers an evaluation of the job.
	Timeout time.Duration `json:",omitempty"`
	// Optional ends the wait for an instance that fails, crashes or is unhealthy.
	Optional bool `json:",omitempty"`
	// Restart replaces the task's instances whenever a new version replaces those of the other task.
	Restart bool `json:",omitempty"`
}

// Values of Dependency.Condition. A completed instance satisfies all of them.
const (
	DependRunning  = "running"
	DependHealthy  = "healthy"
	DependComplete = "complete" // see Job.MayComplete
)

// DependConditions lists the conditions, with the default first.
func DependConditions() []string { return []string{DependHealthy, DependRunning, DependComplete} }

func (t *Task) canonicalizeDependencies() {
	slices.SortStableFunc(t.DependsOn, func(a, b Dependency) int { return cmp.Compare(a.Task, b.Task) })
	for i := range t.DependsOn {
		d := &t.DependsOn[i]
		d.Condition = cmp.Or(d.Condition, DependHealthy)
	}
}

func (j *Job) validateDependencies() error {
	for _, t := range j.Tasks {
		for i, d := range t.DependsOn {
			block := fmt.Sprintf("depends_on %q", d.Task)
			err := j.validateDependency(t, d)
			if i > 0 && t.DependsOn[i-1].Task == d.Task {
				err = errorAt("", "depends_on %q is defined twice", d.Task)
			}
			if err != nil {
				return inBlock(fmt.Sprintf("task %q", t.Name), inBlock(block, err))
			}
		}
	}
	if cycle := j.findCycle(); cycle != nil {
		err := errorAt("", "circular dependency: %s", strings.Join(cycle, " -> "))
		block := fmt.Sprintf("depends_on %q", cycle[1])
		return inBlock(fmt.Sprintf("task %q", cycle[0]), inBlock(block, err))
	}
	return nil
}

func (j *Job) validateDependency(t *Task, d Dependency) error {
	switch {
	case d.Task == t.Name:
		return errorAt("", "a task cannot depend on itself")
	case j.Task(d.Task) == nil:
		var others []string
		for _, o := range j.Tasks {
			if o.Name != t.Name {
				others = append(others, o.Name)
			}
		}
		if len(others) == 0 {
			return errorAt("", "task %.80q not found: %s is the only task in the job", d.Task, t.Name)
		}
		return errorAt("", "task %.80q not found: must be one of %s", d.Task, strings.Join(others, ", "))
	case !slices.Contains(DependConditions(), d.Condition):
		return notOneOf("condition", d.Condition, DependConditions()...)
	case d.Timeout != 0 && d.Timeout < time.Second:
		return errorAt("timeout", "timeout must be at least 1s, got %s; remove it to wait indefinitely",
			brief.Duration(d.Timeout))
	case d.Optional && d.Timeout != 0:
		return errorAt("timeout", "a timeout fails the deployment, so it can't be combined with required = false")
	case d.Restart && j.Type != JobService:
		return errorAt("restart", "restart is only allowed in service jobs, not in %s jobs", j.Type)
	case d.Condition == DependComplete && !j.MayComplete(j.Task(d.Task)):
		return errorAt("condition", `task %q never completes: it needs the restart condition "never" or "on-failure", and no route or expose block`, d.Task)
	}
	return nil
}

// findCycle returns a dependency cycle as a path that starts and ends with the same task, or nil if there is none.
func (j *Job) findCycle() []string {
	const (
		open = iota + 1 // on the current path
		done
	)
	state := make(map[string]int, len(j.Tasks))
	var path []string
	var visit func(t *Task) []string
	visit = func(t *Task) []string {
		state[t.Name] = open
		path = append(path, t.Name)
		for _, d := range t.DependsOn {
			switch state[d.Task] {
			case open:
				start := slices.Index(path, d.Task)
				return append(slices.Clone(path[start:]), d.Task)
			case done:
			default:
				if found := visit(j.Task(d.Task)); found != nil {
					return found
				}
			}
		}
		state[t.Name] = done
		path = path[:len(path)-1]
		return nil
	}
	for _, t := range j.Tasks {
		if state[t.Name] != 0 {
			continue
		}
		if found := visit(t); found != nil {
			return found
		}
	}
	return nil
}

// WithDependencies returns the task, followed by all tasks that it depends on directly or indirectly.
func (j *Job) WithDependencies(task string) []string {
	all := []string{task}
	for i := 0; i < len(all); i++ {
		for _, d := range j.Task(all[i]).DependsOn {
			if !slices.Contains(all, d.Task) {
				all = append(all, d.Task)
			}
		}
	}
	return all
}
