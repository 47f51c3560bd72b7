package command

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"cube/api"
)

// uncheckedTasks holds the tasks that have no health check, keyed by taskPath. These tasks count as healthy even if
// nothing listens on their ports, which is misleading when troubleshooting a 503.
type uncheckedTasks map[string]*api.Task

// load adds a job's tasks. It ignores errors, because the output is still useful without the notes.
func (u uncheckedTasks) load(ctx context.Context, c api.Cluster, job string) {
	status, _, err := c.Job(ctx, job, api.Query{Stale: true})
	if err != nil {
		return
	}
	for _, t := range status.Job.Tasks {
		if len(t.Checks) == 0 && len(t.DefaultChecks(status.Job.Type)) == 0 {
			u[taskPath(job, t.Name)] = t
		}
	}
}

// note explains where the task must be listening in order to serve the named ports. It returns "" if the task has a
// check.
func (u uncheckedTasks) note(job, task string, labels ...string) string {
	t := u[taskPath(job, task)]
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
