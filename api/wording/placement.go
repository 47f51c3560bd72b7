package wording

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
)

// maxExamples is the maximum number of node names or distinct values listed for a group of nodes.
const maxExamples = 3

// NodeGroups groups the rejected nodes by which filters they fail, largest group first. The first few nodes in each
// group are listed as examples.
func NodeGroups(nodes []api.NodeDiagnosis) []api.NodeGroup {
	var keys []string
	members := map[string][]*api.NodeDiagnosis{}
	for i := range nodes {
		key := ""
		for _, f := range nodes[i].Failures {
			key += string(f.Kind) + "\x00" + f.Name + "\x00"
		}
		if key == "" {
			continue
		}
		if members[key] == nil {
			keys = append(keys, key)
		}
		members[key] = append(members[key], &nodes[i])
	}
	var groups []api.NodeGroup
	for _, key := range keys {
		all := members[key]
		g := api.NodeGroup{Nodes: len(all)}
		for _, n := range all[:min(len(all), maxExamples)] {
			g.Examples = append(g.Examples, n.Name)
		}
		for i := range all[0].Failures {
			g.Reasons = append(g.Reasons, commonFailure(all, i))
		}
		groups = append(groups, g)
	}
	slices.SortStableFunc(groups, func(a, b api.NodeGroup) int { return cmp.Compare(b.Nodes, a.Nodes) })
	return groups
}

// commonFailure describes the i-th failure shared by the given nodes, which must all fail the same filters.
func commonFailure(nodes []*api.NodeDiagnosis, i int) string {
	first := &nodes[0].Failures[i].FilterResult
	least, most := first.Least, first.Most
	var values []string
	for _, n := range nodes {
		f := &n.Failures[i]
		least, most = min(least, f.Least), max(most, f.Most)
		if value := list(f.Seen); len(values) <= maxExamples && !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	if len(values) > maxExamples {
		values[maxExamples] = "..."
	}
	return failure(first.Filter, Wanted(first), seen(first.Kind, strings.Join(values, ", "), least, most))
}

// Candidate describes whether a node can run another instance. If now is zero, the text omits how long the node has
// been unready.
func Candidate(n *api.NodeDiagnosis, algorithm string, now time.Time) api.Candidate {
	c := api.Candidate{Name: n.Name, Instances: n.Instances, Remedy: n.Remedy}
	for i := range n.Failures {
		f := &n.Failures[i]
		c.Reasons = append(c.Reasons, Failure(f, now))
		if f.Kind.Numeric() {
			c.Shortages = append(c.Shortages, api.Shortfall{Resource: f.Kind, Need: f.Need, Free: f.Least})
		}
	}
	if n.Score != nil {
		c.Score = &n.Score.Total
		c.Reasons = append(c.Reasons, Fit(n, algorithm))
	}
	return c
}

// Fit describes a feasible node, with a score breakdown if affinities or spreads apply. algorithm is empty for system
// jobs.
func Fit(n *api.NodeDiagnosis, algorithm string) string {
	sc := n.Score
	if algorithm == "" && n.Instances > 0 {
		return "already has an instance"
	}
	if sc.Affinity == 0 && sc.Spread == 0 {
		return "fits"
	}
	text := fmt.Sprintf("fits (%s %.3f", algorithm, sc.Algorithm)
	if sc.Affinity != 0 {
		text += fmt.Sprintf(", affinity %+.3f", sc.Affinity)
	}
	if sc.Spread != 0 {
		text += fmt.Sprintf(", spread %+.3f", sc.Spread)
	}
	return text + ")"
}

// FitSummary describes how many nodes can run the task.
func FitSummary(d *api.TaskDiagnosis, fit int) string {
	what := "another instance of " + d.Task
	if d.Algorithm == "" {
		what = d.Task
	}
	switch {
	case len(d.Nodes) == 0:
		return "The cluster has no nodes"
	case fit == 0:
		return "No node can run " + what
	}
	text := nodesOutOf(fit, len(d.Nodes)) + " can run " + what
	return strings.ToUpper(text[:1]) + text[1:]
}

// ClosestMatch names the node that comes closest to fitting and describes what would have to change. It returns "" if a
// node fits, or if no change would help.
func ClosestMatch(d *api.TaskDiagnosis) string {
	if d.Nearest < 0 || d.Nearest >= len(d.Nodes) || d.Nodes[d.Nearest].Remedy == "" {
		return ""
	}
	return "Closest match: " + d.Nodes[d.Nearest].Name + ", " + d.Nodes[d.Nearest].Remedy
}

// SmallerResources returns the lines of a resources block that would make the task fit on the node. It returns nil if a
// smaller request would not be enough.
func SmallerResources(t *api.Task, n *api.NodeDiagnosis) (lines []string) {
	for _, f := range n.Failures {
		// Subtract the shortfall instead of using the free amount, because Need also covers the task's sidecars.
		missing := f.Need - f.Least
		switch {
		case f.Kind == api.FilterCPU && t.Resources.CPU > missing:
			lines = append(lines, "cpu = "+api.FormatCPU(t.Resources.CPU-missing))
		case f.Kind == api.FilterMemory && t.Resources.Memory-missing >= api.MinMemory:
			lines = append(lines, fmt.Sprint("memory = ", t.Resources.Memory-missing))
		case f.Kind == api.FilterDisk && t.Resources.Disk >= missing:
			lines = append(lines, fmt.Sprint("disk = ", t.Resources.Disk-missing))
		default:
			return nil
		}
	}
	return lines
}

// PlacedBecause explains why an instance was placed. If the instance is not running, it also describes the problem.
// The id callback shortens an ID for display.
func PlacedBecause(r *api.InstanceReason, id func(string) string) string {
	text := cmp.Or(r.CauseText, causeOf(r), "unknown: the evaluation was deleted")
	if r.Replaces != "" {
		text += " (replaces " + id(r.Replaces) + ")"
	}
	if r.Message != "" {
		text = r.Message + "; placed because: " + text
	}
	return text
}

// causeOf describes what triggered an evaluation, including the name of the node involved.
func causeOf(r *api.InstanceReason) string {
	text := Cause(r.Cause)
	if r.CauseNode == "" {
		return text
	}
	if r.Cause == api.CauseDrain {
		// A drain only triggers placements while it is in progress, so describe the node as draining.
		return "node " + r.CauseNode + " is draining"
	}
	return strings.Replace(text, "a node", "node "+r.CauseNode, 1)
}
