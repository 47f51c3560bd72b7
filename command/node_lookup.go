package command

import (
	"context"

	"cube/api"
)

// resolveNode returns the ID of the node with this name or ID prefix. Commands that send several requests use the ID,
// because the name can move to another node in the meantime.
func resolveNode(ctx context.Context, cluster api.Cluster, nameOrID string) (string, error) {
	node, _, err := cluster.Node(ctx, nameOrID, api.Query{})
	if err != nil {
		return "", err
	}
	return node.ID, nil
}
