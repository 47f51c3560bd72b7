package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
)

func newNodeEligibility(m *Meta) *command {
	var enable, disable bool
	var reason string
	return &command{
		meta: m, name: "node eligibility", args: "<node>", min: 1, max: 1, predict: predictNodes,
		synopsis: "Enable or disable scheduling on a node",
		description: `
Sets whether the scheduler may place new instances on a node. Running instances are not affected. 'cube node status'
and 'cube task explain' show who changed the setting and why.`,
		example: `
$ cube node eligibility -disable -reason "new disks" n2
$ cube node eligibility -enable n2`,
		flags: func(f *flag.FlagSet) {
			f.BoolVar(&enable, "enable", false, "Allow new instances on the node.")
			f.BoolVar(&disable, "disable", false, "Do not allow new instances on the node.")
			f.StringVar(&reason, "reason", "", "Record a `reason` for the change.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if enable == disable {
				return errors.New("specify either -enable or -disable")
			}
			request := api.EligibilityRequest{Eligible: enable, Reason: reason}
			if err := request.Check(); err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			id, err := resolveNode(ctx, cluster, args[0])
			if err != nil {
				return failed(err, "reading node %q", args[0])
			}
			node, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
				return cluster.SetNodeEligibility(ctx, id, request, w)
			})
			if err != nil {
				return failed(err, "changing the eligibility of node %q", args[0])
			}
			fmt.Fprintf(s.Stdout, "Node %s (%s) is now %s\n", printable(node.Name), format{}.id(node.ID),
				eligibility(node))
			return nil
		},
	}
}
