package api

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

func (j *Job) validateDependencies() error {
	for _, t := range j.Tasks {
		for i, d := range t.DependsOn {
			block := fmt.Sprintf("depends_on %q", d.Task)
			err := j.validateDependency(t, d)
			if i > 0 && t.DependsOn[i-1].Task == d.Task {
				err = errorAt("", "depends_on %q is defined twice", d.Task)
			}
			if err != nil {
				return in(fmt.Sprintf("task %q", t.Name), in(block, err))
			}
		}
	}
	if cycle := j.findCycle(); cycle != nil {
		return in(fmt.Sprintf("task %q", cycle[0]), in(fmt.Sprintf("depends_on %q", cycle[1]),
			errorAt("", "circular dependency: %s", strings.Join(cycle, " -> "))))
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
			Brief(d.Timeout))
	case d.Condition == DependComplete && j.Type != JobBatch:
		return errorAt("condition", "condition \"complete\" is only allowed in batch jobs: a %s job never completes",
			j.Type)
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
				return append(slices.Clone(path[slices.Index(path, d.Task):]), d.Task)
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
