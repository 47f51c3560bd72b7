package wait

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

// ForDispatch waits for the dispatched job to finish.
func ForDispatch(ctx context.Context, s *cli.Session, cluster api.Cluster, o *RunFlags,
	launched *api.Registered) error {
	if o.JSON {
		_, err := (&cli.ReadFlags{JSON: true}).Emit(s, launched)
		return err
	}
	job := launched.Jobs[0]
	text := fmt.Sprintf("Started job %q", job.Name)
	if !job.Changed {
		text = fmt.Sprintf("Job %q was already started with this ID", job.Name)
	}
	if o.Detach {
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
		show.Tails(ctx, s, cluster,
			show.FailingInstances(api.OnePerSlot(status.Allocations, status.Job.Version), s.Now()))
	}
	return err
}
