package show

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"cube/api"
	"cube/command/cli"
)

// UncheckedTasks holds the tasks that have no health check, keyed by cli.TaskPath. These tasks count as healthy even if
// nothing listens on their ports, which is misleading when troubleshooting a 503.
type UncheckedTasks map[string]*api.Task

// Load adds a job's tasks. It ignores errors, because the output is still useful without the notes.
func (u UncheckedTasks) Load(ctx context.Context, c api.Cluster, job string) {
	status, _, err := c.Job(ctx, job, api.Query{Stale: true})
	if err != nil {
		return
	}
	for _, t := range status.Job.Tasks {
		if len(t.Checks) == 0 && len(t.DefaultChecks(status.Job.Type)) == 0 {
			u[cli.TaskPath(job, t.Name)] = t
		}
	}
}

// Note explains where the task must be listening in order to serve the named ports. It returns "" if the task has a
// check.
func (u UncheckedTasks) Note(job, task string, labels ...string) string {
	t := u[cli.TaskPath(job, task)]
	if t == nil {
		return ""
	}
	var places []string
	for _, label := range labels {
		p, ok := t.Port(label)
		if !ok {
			continue
		}
		if number := cmp.Or(p.To, p.Static); number != 0 {
			places = append(places, fmt.Sprintf("0.0.0.0:%d", number))
		} else {
			places = append(places, fmt.Sprintf("its dynamic port %q", label))
		}
	}
	if len(places) == 0 {
		return ""
	}
	return "the task has no check, so Cube can't tell whether it listens on " + strings.Join(places, " and ")
}
