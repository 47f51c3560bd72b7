package cli

import (
	"context"

	"cube/api"
)

// ResolveNode returns the ID of the node with the given name or ID prefix. Commands that send several requests should
// use the ID, since another node could take over the name between requests.
func ResolveNode(ctx context.Context, cluster api.Cluster, nameOrID string) (string, error) {
	node, _, err := cluster.Node(ctx, nameOrID, api.Query{})
	if err != nil {
		return "", err
	}
	return node.ID, nil
}
