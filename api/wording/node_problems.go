package wording

import (
	"maps"
	"slices"

	"cube/api"
	"cube/api/brief"
)

// maxTrouble limits the text that a node can put into a problem.
const maxTrouble = 1000

// NodeTroubleProblems describes what a node that is up says about itself, and that doesn't make it unhealthy. Drivers
// that aren't installed are left out, other than Docker if needsDocker is set.
func NodeTroubleProblems(n *api.Node, needsDocker bool) (problems []api.Problem) {
	// The key is unique on the node. The hint is empty if the text says what to do.
	add := func(key, summary, text, hint string) {
		p := nodeProblem("node-trouble", n, summary, "The node reports: "+brief.Text(text, maxTrouble), hint)
		p.ID = "trouble/" + n.ID + "/" + key
		problems = append(problems, p)
	}
	if hasWorkingDriver(n) && !n.Unhealthy() { // Otherwise, unhealthyNodeProblem says what is wrong.
		for _, name := range slices.Sorted(maps.Keys(n.Drivers)) {
			d := n.Drivers[name]
			fails := !d.Healthy && d.Reason != "" && d.Fault != api.FaultFull
			expected := d.Detected || (name == api.DefaultDriver && needsDocker)
			if fails && expected {
				add("driver/"+name, "A driver doesn't work", "driver "+name+": "+d.Reason, "")
			}
		}
	}
	if n.AgentName != "" {
		add("name", "Node and agent have different names",
			"its agent uses the name "+n.AgentName+". Restart the agent with -name "+n.Name+", or use 'cube node rename' if you made this change", "")
	}
	for _, t := range []struct{ key, summary, prefix, hint string }{
		{key: "client.trouble", summary: "Node can't save its state", hint: "Check the disk of its data directory."},
		{key: "container.trouble", summary: "Containers are left over"},
		{key: "edge.trouble", summary: "The edge needs attention"},
		{key: "lease.trouble", summary: "Leases need attention"},
		{key: "names.trouble", summary: "Service names don't work"},
		{key: "driver.docker.trouble", summary: "Docker needs attention"},
		{key: "device.trouble", summary: "A device is missing", prefix: "device not available: "},
		{key: "volume.trouble", summary: "A volume is missing", prefix: "volume not available: "},
	} {
		if text := n.Attributes[t.key]; text != "" {
			add(t.key, t.summary, t.prefix+Attribute(text), t.hint)
		}
	}
	return problems
}

// NodeFacts is what ProblemsOfNode can't see in a node itself.
type NodeFacts struct {
	Selector     string // what selects it in a command, if it is down
	Disconnected bool
	JustRebooted bool
	NeedsDocker  bool
	OtherEdge    bool // an edge that is up could take its visitors
}

// ProblemsOfNode returns a node's entries in the cluster's list of problems.
func ProblemsOfNode(n *api.Node, f NodeFacts) (found []api.Problem) {
	unhealthy, hasFault := unhealthyNodeProblem(n)
	switch {
	case n.Status == api.NodeDown:
		p := NodeDownProblem(n, f.Selector)
		if f.OtherEdge && n.PublicEdge() { // The alarm goes out before Cube has looked the records up.
			p.Hint += " " + LeaveDNS
		}
		found = append(found, p)
	case hasFault:
		found = append(found, unhealthy)
	case n.Status == api.NodeReady && f.Disconnected:
		found = append(found, machineProblem(api.KindNodeDisconnected, n, "Node is disconnected",
			"The node lost its connection to the servers and will be marked as down unless it reconnects soon.",
			"Check the machine's network and its Cube agent."))
	case n.AwaitsReboot() || f.JustRebooted:
		found = append(found, rebootProblem(n))
	}
	// A disk doesn't get better when its node goes down.
	found = slices.Concat(found, NodeDiskProblems(n), UnsupportedSetupProblems(n))
	if n.Status != api.NodeDown {
		found = append(found, NodeTroubleProblems(n, f.NeedsDocker)...)
	}
	return found
}

// NodeProblems returns api.NodeView.Problems, which has a line for each result of ProblemsOfNode.
func NodeProblems(n *api.Node, f NodeFacts) (lines []string) {
	for _, p := range ProblemsOfNode(n, f) {
		lines = append(lines, p.Summary+". "+p.Reason)
	}
	return lines
}
