package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/show"
	"cube/command/wait"
)

// drainFlags holds the flags for 'cube node drain'.
type drainFlags struct {
	deadline                       time.Duration
	force, ignoreSystem, reboot    bool
	message                        string
	cancel, keepIneligible, detach bool
	isSet                          func(name string) bool
}

func (o *drainFlags) declare(f *flag.FlagSet) {
	cli.DurationVar(f, &o.deadline, "deadline", api.DefaultDrainDeadline,
		"Stop all remaining instances after this `duration`, such as 90m.")
	f.BoolVar(&o.force, "force", false, "Stop all instances immediately, without waiting for replacements.")
	f.BoolVar(&o.ignoreSystem, "ignore-system", false, "Do not stop instances of system jobs.")
	f.BoolVar(&o.reboot, "reboot", false,
		"Leave system jobs and services with volumes in place, and end the drain when the machine has rebooted.")
	f.StringVar(&o.message, "message", "", "Record a `message` explaining why the node is being drained.")
	f.BoolVar(&o.cancel, "cancel", false, "Cancel the drain. Instances that have already moved do not move back.")
	f.BoolVar(&o.keepIneligible, "keep-ineligible", false,
		"Keep the node ineligible after canceling the drain. Requires -cancel.")
	f.BoolVar(&o.detach, "detach", false, "Do not wait for the drain to complete.")
	o.isSet = func(name string) (yes bool) {
		f.Visit(func(g *flag.Flag) { yes = yes || g.Name == name })
		return yes
	}
}

// check rejects conflicting flags.
func (o *drainFlags) check() error {
	if o.cancel {
		for _, other := range []string{"deadline", "force", "ignore-system", "message", "reboot"} {
			if o.isSet(other) {
				return fmt.Errorf("-cancel cannot be combined with -%s", other)
			}
		}
		return nil
	}
	switch {
	case o.keepIneligible:
		return errors.New("-keep-ineligible requires -cancel. A drained node always stays ineligible")
	case o.force && o.isSet("deadline"):
		return errors.New("-force cannot be combined with -deadline")
	case o.deadline == 0:
		return errors.New("-deadline must be positive. To stop all instances immediately, use -force")
	case o.deadline < 0:
		return fmt.Errorf("-deadline must be positive, got %s", o.deadline)
	}
	return nil
}

func (o *drainFlags) request() api.DrainRequest {
	r := api.DrainRequest{Deadline: o.deadline, Force: o.force, IgnoreSystem: o.ignoreSystem, Message: o.message,
		Reboot: o.reboot}
	if o.force {
		r.Deadline = 0
	}
	return r
}

func newNodeDrain(m *cli.Meta) *cli.Command {
	var o drainFlags
	return &cli.Command{
		Meta: m, Name: "node drain", Args: "<node>", Min: 1, Max: 1, Predict: cli.PredictNodes,
		MayLoseData: true,
		Synopsis:    "Move all instances off a node",
		Description: `
Drains a node: the scheduler stops placing instances on it, and moves the existing ones to other nodes. Each task's
migrate block limits how many instances move at a time. The next instance moves when the previous one is healthy on
its new node. Instances of batch jobs are allowed to finish. Instances of system jobs stop last. At the deadline, all
remaining instances are stopped.

The node stays ineligible until you run 'cube node eligibility -enable'.

Before a reboot, use -reboot. Services that are bound to the node's volumes then keep running until the machine shuts
down, and start again when it is back. The node becomes eligible by itself. In both kinds of drain, a database with a
standby switches over to it.

If Cube manages an edge's DNS records, the drain also waits until they are deleted and their TTL has passed.

Waits until the drain is complete. If you press Ctrl-C, the command detaches and the drain continues. To cancel the
drain, use -cancel.`,
		Example: `
$ cube node drain -deadline 30m -message 'kernel update' n2
$ cube node drain -reboot n2
$ cube node drain -cancel n2`,
		Flags: o.declare,
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := o.check(); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			id, err := cli.ResolveNode(ctx, cluster, args[0])
			if err != nil {
				return cli.Failed(err, "reading node %q", args[0])
			}
			if o.cancel {
				return cancelDrain(ctx, s, cluster, id, args[0], o.keepIneligible)
			}
			node, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
				return cluster.DrainNode(ctx, id, o.request(), w)
			})
			if err != nil {
				return cli.Failed(err, "draining node %q", args[0])
			}
			if o.reboot {
				warnOfFreeze(ctx, s, cluster, node.Name)
			}
			if o.detach {
				fmt.Fprintf(s.Stdout, "Node %s (%s): %s\n", cli.Printable(node.Name), cli.Format{}.ID(node.ID),
					cli.Printable(show.DrainText(node.Drain, s.Now())))
				return nil
			}
			return wait.ForDrain(ctx, s, cluster, node)
		},
	}
}

// warnOfFreeze warns before the reboot of a server that the leases can't do without.
func warnOfFreeze(ctx context.Context, s *cli.Session, cluster api.Cluster, machine string) {
	c, _, err := cluster.ClusterStatus(ctx, api.Query{})
	if err != nil {
		s.WarnIfUnknown("the servers", err)
		return
	}
	isNeeded := func(server api.ServerStatus) bool { return server.Name == machine && server.Voter && server.Healthy }
	if c.Leases > 0 && c.Spare == 0 && slices.ContainsFunc(c.Servers, isNeeded) {
		s.PrintWarnings([]api.Problem{{Summary: "A server is missing, and " + machine + " is one too",
			Reason: wording.FreezeRisk, Hint: "Bring it back first: see 'cube status'."}})
	}
}

func cancelDrain(ctx context.Context, s *cli.Session, cluster api.Cluster, id, nameOrID string, keep bool) error {
	node, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
		return cluster.CancelDrain(ctx, id, api.CancelDrainRequest{KeepIneligible: keep}, w)
	})
	if err != nil {
		return cli.Failed(err, "cancelling the drain on node %q", nameOrID)
	}
	fmt.Fprintf(s.Stdout, "Cancelled the drain on node %s (%s). The node is %s\n", cli.Printable(node.Name),
		cli.Format{}.ID(node.ID), eligibility(node))
	return nil
}
