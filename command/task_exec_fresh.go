package command

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

// placementWait is how long a console waits for capacity. There is no limit while its evaluation is pending.
const placementWait = 5 * time.Second

// openConsole prepares a fresh container for 'cube task exec -fresh' and returns its allocation. The container starts
// when the command is sent.
func openConsole(ctx context.Context, s *cli.Session, cluster api.Cluster, name string,
	o *execFlags) (*api.Allocation, error) {
	if o.part != "" {
		return nil, api.Errorf(api.CodeInvalid, "-part cannot be used with -fresh, which starts no sidecars or hooks")
	}
	job, task := cli.SplitName(name)
	r := api.ConsoleRequest{Task: task, Instance: max(o.instance, 0), Memory: o.memory, Write: o.write,
		Release: o.release}
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	opened, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Registered, error) {
		return cluster.OpenConsole(ctx, job, r, w)
	})
	if err != nil {
		return nil, err
	}
	a, err := awaitConsole(ctx, s, cluster, opened.Jobs[0].Name)
	if err != nil {
		// The job would expire by itself, but an instance may be waiting for its volumes.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.WriteTimeout)
		defer cancel()
		_, _ = cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.EvaluationView, error) {
			return cluster.StopJob(ctx, opened.Jobs[0].Name, api.StopRequest{}, w)
		})
	}
	return a, err
}

// awaitConsole waits until the one-off job of a console has been placed.
func awaitConsole(ctx context.Context, s *cli.Session, cluster api.Cluster, name string) (*api.Allocation, error) {
	var meta api.ReadMeta
	read := func(job string, q api.Query) (*api.JobStatus, error) {
		return cli.Retry(ctx, s, cli.ServersAway, func() (status *api.JobStatus, err error) {
			status, meta, err = cluster.Job(ctx, job, q)
			return status, err
		})
	}
	status, err := read(name, api.Query{})
	if err != nil {
		return nil, err
	}
	console := status.Job
	index := meta.Index
	parent, err := read(console.Parent, api.Query{})
	if err != nil {
		return nil, err
	}
	explainConsole(s, console, parent.Job)
	giveUp := s.Now().Add(placementWait)
	for len(status.Allocations) == 0 {
		if console.OneOff.Exclusive && writerIsStopping(ctx, cluster, console) {
			giveUp = s.Now().Add(placementWait)
		}
		e := status.Evaluation
		evaluated := e != nil && e.Status != api.EvalPending
		if evaluated && !s.Now().Before(giveUp) {
			return nil, api.Errorf(api.CodeConflict, "no node can run the container: %s",
				show.ExplanationLine(e.Explanations))
		}
		status, err = read(name, api.Query{Index: index, Wait: time.Second})
		if err != nil {
			return nil, err
		}
		index = meta.Index
	}
	return status.Allocations[0], nil
}

// writerIsStopping reports whether the instance whose volumes a console needs is about to give them up.
func writerIsStopping(ctx context.Context, cluster api.Cluster, console *api.Job) bool {
	instance := api.InstanceName(console.Parent, console.Tasks[0].Name, console.OneOff.Slot)
	all, _, err := cluster.JobAllocations(ctx, console.Parent, api.Query{})
	return err == nil && slices.ContainsFunc(all, func(a *api.Allocation) bool {
		return a.Name == instance && a.Desired == api.DesiredStop && !a.Phase.Terminal()
	})
}

// explainConsole says how a console differs from the task's instances, and what it means for single-writer volumes.
func explainConsole(s *cli.Session, console, parent *api.Job) {
	o, task := console.OneOff, console.Tasks[0].Name
	if parent.AwaitedRelease(task) != "" {
		fmt.Fprintf(s.Stderr, "Using version %d (image %s), whose release step has not succeeded\n", o.Version,
			cli.Printable(api.ShortImage(console.Tasks[0].Image)))
	}
	instance := cli.Printable(api.InstanceName(parent.Name, task, o.Slot))
	volumes := cli.Printable(strings.Join(o.ReadOnly, ", "))
	switch {
	case o.Exclusive && parent.Launches():
		fmt.Fprintln(s.Stderr, "New runs wait while the command can write to the job's volumes")
	case o.Exclusive:
		fmt.Fprintf(s.Stderr, "%s stays stopped while the command can write to its volumes\n", instance)
	case volumes != "" && parent.Type.Completes():
		fmt.Fprintf(s.Stderr, "Volume %s is read-only, because the job is running\n", volumes)
	case volumes != "":
		fmt.Fprintf(s.Stderr, "Volume %s is read-only, because %s is using it. To write to it, leave out -fresh, or add -write to stop that instance meanwhile\n", volumes, instance)
	}
}

// memoryFlag is an amount of memory in MiB.
type memoryFlag int64

// String implements flag.Value.
func (m *memoryFlag) String() string { return "" }

// Set implements flag.Value.
func (m *memoryFlag) Set(text string) error {
	const mib = 1 << 20
	n, err := api.ParseBytes(text)
	if err != nil || n < mib {
		return fmt.Errorf("must be a size such as 512MiB or 2GiB")
	}
	*m = memoryFlag(n / mib)
	return nil
}
