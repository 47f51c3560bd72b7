package command

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
)

// instanceFor selects the instance to run the command in. hint ends the error if it is not running.
func instanceFor(ctx context.Context, s *cli.Session, cluster api.Cluster, name string,
	instance int, hint string) (*api.Allocation, error) {
	job, task := cli.SplitName(name)
	status, _, err := cluster.Job(ctx, job, api.Query{})
	if err == nil {
		status, err = status.OnlyTask(task)
	}
	if err != nil {
		return nil, err
	}
	if len(status.Job.Tasks) > 1 && task == "" {
		var names []string
		for _, t := range status.Job.Tasks {
			names = append(names, job+"/"+t.Name)
		}
		return nil, api.Errorf(api.CodeAmbiguous, "the job has multiple tasks. Choose one of: %s",
			strings.Join(names, ", "))
	}
	running := slices.DeleteFunc(slices.Clone(status.Allocations), func(a *api.Allocation) bool {
		return a.Phase != api.PhaseRunning
	})
	// After an update, an old instance can still be shutting down. Only use that instance if no other instance is
	// running.
	slices.SortStableFunc(running, func(a, b *api.Allocation) int {
		switch {
		case (a.Desired == api.DesiredRun) == (b.Desired == api.DesiredRun):
			return a.Slot - b.Slot
		case a.Desired == api.DesiredRun:
			return -1
		}
		return 1
	})
	if instance < 0 {
		if len(running) == 0 {
			return nil, api.Errorf(api.CodeConflict, "no instances are running. To see why, run 'cube task status %s'%s", s.HintName(name), hint)
		}
		if n := len(running); n > 1 {
			fmt.Fprintf(s.Stderr, "Using %s on %s (%d instances are running)\n", cli.Printable(running[0].Name),
				cli.Printable(running[0].NodeName), n)
		}
		return running[0], nil
	}
	inSlot := func(a *api.Allocation) bool { return a.Slot == instance }
	if i := slices.IndexFunc(running, inSlot); i >= 0 {
		return running[i], nil
	}
	if i := slices.IndexFunc(status.Allocations, inSlot); i >= 0 {
		return nil, api.Errorf(api.CodeConflict, "instance %d is not running (status: %s)%s", instance,
			status.Allocations[i].Phase, hint)
	}
	var slots []string
	for _, a := range running {
		slots = append(slots, strconv.Itoa(a.Slot))
	}
	if len(slots) == 0 {
		return nil, api.Errorf(api.CodeNotFound, "instance %d not found. No instances are running", instance)
	}
	return nil, api.Errorf(api.CodeNotFound, "instance %d not found. Running instances: %s", instance,
		brief.List(slots, 10))
}
