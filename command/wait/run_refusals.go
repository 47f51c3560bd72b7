package wait

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/command/cli"
)

// refusalsTimeout keeps unreachable servers from delaying the report of a failure.
const refusalsTimeout = 2 * time.Second

// noteRefusals prints each of the job's refusals once while an instance is failing, since its deployment may take
// minutes to give up.
func (m *runMonitor) noteRefusals(c *runCondition) {
	if c.status == nil || len(c.status.Refusals) == 0 {
		return
	}
	failing := slices.ContainsFunc(c.status.Instances(), func(a *api.Allocation) bool {
		return a.Health == api.HealthUnhealthy || a.Restarts > c.earlierRestarts[a.ID]
	})
	if !failing {
		return
	}
	for _, r := range c.status.Refusals {
		if r.Incoming || r.At.Before(c.status.Job.SubmittedAt) {
			continue
		}
		if !m.printed[r.Fix] {
			m.printed[r.Fix] = true
			m.screen.log(false, cli.Printable(r.String()))
		}
	}
}

// refusalLines returns the job's calls that were refused. It reads the job again, because refusals don't end a blocking
// query.
func (m *runMonitor) refusalLines(ctx context.Context, job string) (lines []string) {
	ctx, cancel := context.WithTimeout(ctx, refusalsTimeout)
	defer cancel()
	status, _, err := m.cluster.Job(ctx, job, api.Query{})
	if err != nil {
		return nil // The failure itself has already been printed.
	}
	for _, r := range status.Refusals {
		if !r.Incoming {
			lines = append(lines, cli.Printable(r.String()))
		}
	}
	return lines
}
