package command

import (
	"context"

	"cube/api"
)

// resolveNode returns the ID of the node with this name or ID prefix. Servers resolve prefixes, but not names.
func resolveNode(ctx context.Context, cluster api.Cluster, typed string, q api.Query) (string, error) {
	node, _, err := cluster.Node(ctx, typed, q)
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
		if n.Name != typed {
			continue
		}
		if found != "" {
			return "", api.Errorf(api.CodeAmbiguous, "several nodes are named %q. Use an ID from 'cube node status'",
				typed)
		}
		found = n.ID
	}
	if found == "" {
		return "", err
	}
	return found, nil
}

// eligibility returns whether the node is eligible for new instances.
func eligibility(n *api.NodeView) string {
	switch {
	case n.Drain.Active():
		return "draining"
	case n.Drain != nil:
		return "drained"
	case n.Ineligible:
		return "ineligible"
	}
	return "eligible"
}

// eligibilityText adds when, by whom and why the eligibility was changed: "ineligible since 30m ago by ada@ops: new
// disks".
func eligibilityText(f format, n *api.NodeView) string {
	text := eligibility(n)
	if n.EligibilityAt.IsZero() {
		return text
	}
	text += " since " + f.ago(n.EligibilityAt)
	if n.Drain != nil {
		return text // the status of the drain shows who started it and why
	}
	if n.EligibilityBy != "" {
		text += " by " + n.EligibilityBy
	}
	if n.EligibilityReason != "" {
		text += ": " + n.EligibilityReason
	}
	return text
}

// nodeProblems lists the problems of a node.
func nodeProblems(n *api.NodeView) []string {
	var out []string
	if n.StatusReason != "" && n.Status != api.NodeReady {
		out = append(out, string(n.Status)+": "+n.StatusReason)
	}
	if n.Status == api.NodeReady && !n.Connected {
		out = append(out,
			"disconnected from the servers. Its instances keep running. They are replaced if the node goes down")
	}
	for _, name := range sortedKeys(n.Drivers) {
		d := n.Drivers[name]
		// Drivers that are not installed are not a problem, except docker, which is the default driver.
		if d.Healthy || d.Reason == "" || !d.Detected && name != api.DefaultDriver {
			continue
		}
		out = append(out, "driver "+name+": "+d.Reason)
	}
	if reason := n.Attributes["client.trouble"]; reason != "" {
		out = append(out, reason)
	}
	if reason := n.Attributes["device.trouble"]; reason != "" {
		out = append(out, "device not available: "+reason)
	}
	if reason := n.Attributes["volume.trouble"]; reason != "" {
		out = append(out, "volume not available: "+reason)
	}
	return out
}
