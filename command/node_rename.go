package command

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newNodeRename(m *cli.Meta) *cli.Command {
	return &cli.Command{
		Meta: m, Name: "node rename", Args: "<node> <name>", Min: 2, Max: 2, Predict: cli.PredictNodes,
		Synopsis: "Change the name of a node",
		Description: `
A node keeps the name under which it was accepted, even if its host name or its agent's -name changes. Otherwise, one
machine could pose as another. To change the name, run this command and restart the agent with the new name.`,
		Example: "$ cube node rename n2 db1",
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			node, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
				return cluster.RenameNode(ctx, args[0], api.NodeRename{Name: args[1]}, w)
			})
			if err != nil {
				return cli.Failed(err, "renaming node %q", args[0])
			}
			fmt.Fprintf(s.Stdout, "Node %.8s is now named %s\n", node.ID, node.Name)
			if node.AgentName != "" {
				fmt.Fprintf(s.Stdout, "Restart its agent with -name %s\n", node.Name)
			}
			return nil
		},
	}
}
