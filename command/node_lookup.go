package command

import (
	"context"

	"cube/api"
)

// resolveNode returns the ID of the node with this name or ID prefix. Servers resolve prefixes, but not names.
func resolveNode(ctx context.Context, cluster api.Cluster, nameOrID string, q api.Query) (string, error) {
	node, _, err := cluster.Node(ctx, nameOrID, q)
	if err == nil {
		return node.ID, nil
	}
	if code := api.CodeOf(err); code != api.CodeNotFound && code != api.CodeInvalid {
		return "", err
	}
	nodes, _, listErr := cluster.ListNodes(ctx, api.Query{Stale: q.Stale})
	if listErr != nil {
		return "", err
	}
	found := ""
	for _, n := range nodes {
		if n.Name != nameOrID {
			continue
		}
		if found != "" {
			return "", api.Errorf(api.CodeAmbiguous, "several nodes are named %q. Use an ID from 'cube node status'",
				nameOrID)
		}
		found = n.ID
	}
	if found == "" {
		return "", err
	}
	return found, nil
}
