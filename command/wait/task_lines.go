package wait

import (
	"cmp"
	"fmt"
	"slices"
)

// taskLine sums up the instances of one task.
type taskLine struct {
	name          string
	ready, wanted int
	state         string // such as "updating"
	note          string // what the instance that matters most is doing
	trouble       *instanceLine
}

func (t *taskLine) done() bool { return t.ready == t.wanted && t.note == "" }

// status formats the count and the state, such as "1/2 updating".
func (t *taskLine) status() string { return fmt.Sprintf("%d/%d %s", t.ready, t.wanted, t.state) }

// changedTasks is the set of tasks of which an instance has been seen to change. A task stays in it, so that its line
// doesn't vanish once it is done.
type changedTasks map[string]bool

// sumUp returns a line for each changed task, in the order of the instances.
func (c changedTasks) sumUp(lines []instanceLine) []taskLine {
	var order []string
	byTask := map[string][]instanceLine{}
	for _, l := range lines {
		if byTask[l.task] == nil {
			order = append(order, l.task)
		}
		byTask[l.task] = append(byTask[l.task], l)
		c[l.task] = c[l.task] || !l.untouched || l.awaits != ""
	}
	var tasks []taskLine
	for _, name := range order {
		if c[name] {
			tasks = append(tasks, sumUpTask(name, byTask[name]))
		}
	}
	return tasks
}

func sumUpTask(name string, instances []instanceLine) taskLine {
	t := taskLine{name: name}
	for _, l := range instances {
		if l.surplus {
			continue
		}
		t.wanted++
		if l.ready {
			t.ready++
		}
	}
	telling := slices.MaxFunc(instances, func(a, b instanceLine) int { return cmp.Compare(a.urgency(), b.urgency()) })
	switch {
	case telling.trouble != "":
		t.state, t.note, t.trouble = telling.trouble, telling.note, &telling
	case telling.ready:
		t.state = telling.phase
	case telling.surplus:
		t.state, t.note = "stopping", "waiting for old instances to exit"
	case telling.id == "" || telling.awaits != "":
		t.state, t.note = "pending", cmp.Or(telling.awaits, telling.phase)
	default:
		t.state, t.note = "starting", cmp.Or(telling.note, "not healthy yet")
	}
	if t.note == "" && !telling.ready {
		t.note = telling.status()
	}
	return t
}

// urgency ranks the instances of a task by how much they say about it.
func (l *instanceLine) urgency() int {
	switch {
	case l.trouble != "":
		return 6
	case l.ready && l.phase == "complete":
		return 0
	case l.ready:
		return 1
	case l.surplus:
		return 2
	case l.untouched:
		return 3
	case l.id == "":
		return 4
	}
	return 5
}
