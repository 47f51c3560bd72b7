package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
	"cube/command/wait"
)

// rebalanceFlags holds the flags for 'cube rebalance'. The command starts a rebalance unless -plan, -status or -cancel
// is set.
type rebalanceFlags struct {
	plan, status, cancel, detach bool
	budget                       api.RebalanceBudget
	isSet                        func(name string) bool
}

func (o *rebalanceFlags) declare(f *flag.FlagSet) {
	defaults := api.DefaultRebalanceBudget()
	f.BoolVar(&o.plan, "plan", false, "Show which instances would move, without moving them.")
	f.BoolVar(&o.status, "status", false, "Show the progress or result of the latest rebalance.")
	f.BoolVar(&o.cancel, "cancel", false, "Cancel the rebalance. Moves in progress are allowed to finish.")
	f.BoolVar(&o.detach, "detach", false, "Do not wait for the rebalance to complete.")
	f.IntVar(&o.budget.MaxMoves, "max-moves", defaults.MaxMoves,
		"Maximum `number` of concurrent moves. If -per is set, this is the maximum number of moves per interval.")
	cli.DurationVar(f, &o.budget.Per, "per", defaults.Per,
		"Start at most -max-moves moves per `duration`, such as 10m. By default, a move starts as soon as another finishes.")
	f.Float64Var(&o.budget.MinGain, "min-gain", defaults.MinGain,
		"Only move an instance if its placement score improves by at least this many `points`. One point equals a score of 0.01.")
	o.isSet = func(name string) (yes bool) {
		f.Visit(func(g *flag.Flag) { yes = yes || g.Name == name })
		return yes
	}
}

// check rejects conflicting flags.
func (o *rebalanceFlags) check(json bool) error {
	chosen := ""
	modes := []struct {
		name string
		set  bool
	}{{"-plan", o.plan}, {"-status", o.status}, {"-cancel", o.cancel}}
	for _, mode := range modes {
		switch {
		case mode.set && chosen != "":
			return fmt.Errorf("%s cannot be combined with %s", chosen, mode.name)
		case mode.set:
			chosen = mode.name
		}
	}
	if chosen == "-status" || chosen == "-cancel" {
		for _, other := range []string{"max-moves", "per", "min-gain"} {
			if o.isSet(other) {
				return fmt.Errorf("%s cannot be combined with -%s", chosen, other)
			}
		}
	}
	switch {
	case o.detach && chosen != "":
		return fmt.Errorf("%s cannot be combined with -detach", chosen)
	case json && chosen != "-plan" && chosen != "-status":
		return errors.New("-json requires -plan or -status")
	}
	return o.budget.Check()
}

func newRebalance(m *cli.Meta) *cli.Command {
	var o rebalanceFlags
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "rebalance", ReadsInput: true, ErrorCode: cli.ExitPlanError,
		Synopsis: "Rebalance instances across nodes",
		Description: `
Moves instances to nodes where the scheduler would place them now, for example after a node has joined. A new instance
starts first, and the old one stops when the new one is healthy, so the number of healthy instances does not drop.
The choice of node depends on the scheduling algorithm: binpack fills up nodes, while the others distribute load
evenly. Affinities and spreads are also taken into account. No move leaves a service on a single node.

Rebalancing skips batch and system jobs, and jobs that are being deployed or have unhealthy instances. It also skips
tasks that use volumes or devices, or whose migrate order is stop-first.

Waits until all moves have finished. If you press Ctrl-C, the command detaches and the rebalance continues. To cancel
it, use -cancel. If a new instance is not healthy within the task's healthy_deadline, the move is undone, and no other
instances move to that node.

Exit codes with -plan: 0 if no instances would move, 1 if some would, 255 on error. Otherwise: 0 if all moves
succeeded, 2 if some did not.`,
		Example: `
$ cube rebalance -plan
$ cube rebalance -max-moves 2 -per 10m
$ cube rebalance -cancel`,
		Flags: func(f *flag.FlagSet) {
			o.declare(f)
			read.DeclareData(f)
			f.BoolVar(&read.Verbose, "verbose", false, "With -plan, list every move.")
		},
		Run: func(ctx context.Context, s *cli.Session, _ []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			if err := o.check(read.JSON); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			switch {
			case o.plan:
				return planRebalance(ctx, s, cluster, &read, o.budget)
			case o.status:
				return showRebalance(ctx, s, cluster, &read)
			case o.cancel:
				return cancelRebalance(ctx, s, cluster)
			}
			started, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.RebalanceStatus, error) {
				return cluster.BeginRebalance(ctx, api.RebalanceRequest{Budget: o.budget}, w)
			})
			switch {
			case err != nil:
				return cli.Failed(err, "rebalancing")
			case len(started.Moves) == 0:
				s.Print("Nothing to move\n")
				return nil
			case o.detach:
				s.Print(cli.Printable(show.RebalanceText(started, s.Now())) + "\n")
				return nil
			}
			return wait.ForRebalance(ctx, s, cluster, started)
		},
	}
}
