package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/wait"
)

func newAllocStop(m *cli.Meta) *cli.Command {
	var o wait.StopFlags
	return &cli.Command{
		Meta: m, Name: "alloc stop", Args: "<allocation>", Min: 1, Max: 1, Predict: cli.PredictAllocations,
		MayLoseData: true,
		Synopsis:    "Stop an instance and start a new one",
		Description: `
Stops one instance. The scheduler then starts a replacement, possibly on another node. To stop a whole job, use 'cube
task stop'.

Waits until the instance has stopped. Pressing Ctrl-C detaches without canceling the request.`,
		Example: "$ cube alloc stop 3afe8858",
		Flags:   func(f *flag.FlagSet) { o.Declare(f) },
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			a, _, err := cluster.Allocation(ctx, args[0], api.Query{})
			if err != nil {
				return cli.Failed(err, "reading allocation %q", args[0])
			}
			eval, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.EvaluationView, error) {
				return cluster.StopAllocation(ctx, a.ID, o.Request(), w)
			})
			if err != nil {
				return cli.Failed(err, "stopping allocation %q", args[0])
			}
			if o.Detach {
				fmt.Fprintln(s.Stdout, eval.ID)
				return nil
			}
			return wait.ForAllocationStop(ctx, s, cluster, o, eval.ID, a)
		},
	}
}
