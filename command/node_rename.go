package command

import (
	"context"
	"fmt"

	"cube/api"
)

func newNodeRename(m *Meta) *command {
	return &command{
		meta: m, name: "node rename", args: "<node> <name>", min: 2, max: 2, predict: predictNodes,
		synopsis: "Change the name of a node",
		description: `
A node keeps the name under which it was accepted, even if its host name or its agent's -name changes. Otherwise, one
machine could pose as another. To change the name, run this command and restart the agent with the new name.`,
		example: "$ cube node rename n2 db1",
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			node, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
				return cluster.RenameNode(ctx, args[0], api.NodeRename{Name: args[1]}, w)
			})
			if err != nil {
				return failed(err, "renaming node %q", args[0])
			}
			fmt.Fprintf(s.Stdout, "Node %.8s is now named %s\n", node.ID, node.Name)
			if node.AgentName != "" {
				fmt.Fprintf(s.Stdout, "Restart its agent with -name %s\n", node.Name)
			}
			return nil
		},
	}
}
