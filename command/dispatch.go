package command

import (
	"context"
	"fmt"

	"cube/api"
)

// followDispatch waits for the dispatched job to finish.
func followDispatch(ctx context.Context, s *session, cluster api.Cluster, o *runFlags, launched *api.Registered) error {
	if o.json {
		_, err := (&readFlags{json: true}).emit(s, launched)
		return err
	}
	job := launched.Jobs[0]
	text := fmt.Sprintf("Started job %q", job.Name)
	if !job.Changed {
		text = fmt.Sprintf("Job %q was already started with this ID", job.Name)
	}
	if o.detach {
		if !job.Changed {
			fmt.Fprintln(s.Stderr, text)
		}
		fmt.Fprintln(s.Stdout, job.Name)
		return nil
	}
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	m := newRunMonitor(s, cluster, o)
	m.add(job, true)
	m.screen.log(true, text)
	err := m.run(ctx)
	if status := m.jobs[job.Name].status; err != nil && status != nil {
		printTails(ctx, s, cluster, failingInstances(api.OnePerSlot(status.Allocations, status.Job.Version), s.Now()))
	}
	return err
}
