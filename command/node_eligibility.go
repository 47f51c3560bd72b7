package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newNodeEligibility(m *cli.Meta) *cli.Command {
	var enable, disable bool
	var reason string
	return &cli.Command{
		Meta: m, Name: "node eligibility", Args: "<node>", Min: 1, Max: 1, Predict: cli.PredictNodes,
		Synopsis: "Enable or disable scheduling on a node",
		Description: `
Sets whether the scheduler may place new instances on a node. Running instances are not affected. 'cube node status'
and 'cube task explain' show who changed the setting and why.`,
		Example: `
$ cube node eligibility -disable -reason "new disks" n2
$ cube node eligibility -enable n2`,
		Flags: func(f *flag.FlagSet) {
			f.BoolVar(&enable, "enable", false, "Allow new instances on the node.")
			f.BoolVar(&disable, "disable", false, "Do not allow new instances on the node.")
			f.StringVar(&reason, "reason", "", "Record a `reason` for the change.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if enable == disable {
				return errors.New("specify either -enable or -disable")
			}
			request := api.EligibilityRequest{Eligible: enable, Reason: reason}
			if err := request.Check(); err != nil {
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
			node, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
				return cluster.SetNodeEligibility(ctx, id, request, w)
			})
			if err != nil {
				return cli.Failed(err, "changing the eligibility of node %q", args[0])
			}
			fmt.Fprintf(s.Stdout, "Node %s (%s) is now %s\n", cli.Printable(node.Name), cli.Format{}.ID(node.ID),
				eligibility(node))
			return nil
		},
	}
}
