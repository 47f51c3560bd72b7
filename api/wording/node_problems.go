package wording

import (
	"cmp"
	"maps"
	"slices"

	"cube/api"
	"cube/api/brief"
)

// nodeTrouble is something that a node says about itself, and that doesn't make it unhealthy.
type nodeTrouble struct {
	key     string // unique on the node
	summary string
	text    string // from the node
	hint    string // empty if text says what to do
}

// troublesOf returns the troubles of a node other than those of its drivers.
func troublesOf(n *api.Node) (found []nodeTrouble) {
	if n.AgentName != "" {
		found = append(found, nodeTrouble{key: "name", summary: "Node and agent have different names",
			text: "its agent uses the name " + n.AgentName + ". Restart the agent with -name " + n.Name + ", or use 'cube node rename' if you made this change"})
	}
	for _, t := range []nodeTrouble{
		{key: "client.trouble", summary: "Node can't save its state", hint: "Check the disk of its data directory."},
		{key: "container.trouble", summary: "Containers are left over"},
		{key: "edge.trouble", summary: "The edge needs attention"},
		{key: "lease.trouble", summary: "Leases need attention"},
		{key: "names.trouble", summary: "Service names don't work"},
		{key: "driver.docker.trouble", summary: "Docker needs attention"},
		{key: "device.trouble", summary: "A device is missing", text: "device not available: "},
		{key: "volume.trouble", summary: "A volume is missing", text: "volume not available: "},
	} {
		if text := n.Attributes[t.key]; text != "" {
			t.text += Attribute(text)
			found = append(found, t)
		}
	}
	return found
}

// driverTroubles returns the drivers that don't work. It leaves out those that aren't installed, other than Docker if
// needsDocker is set.
func driverTroubles(n *api.Node, needsDocker bool) (found []nodeTrouble) {
	for _, name := range slices.Sorted(maps.Keys(n.Drivers)) {
		d := n.Drivers[name]
		if d.Healthy || d.Reason == "" || d.Fault == api.FaultFull {
			continue
		}
		if d.Detected || (name == api.DefaultDriver && needsDocker) {
			found = append(found, nodeTrouble{key: "driver/" + name, summary: "A driver doesn't work",
				text: "driver " + name + ": " + d.Reason})
		}
	}
	return found
}

// maxTrouble limits the text that a node can put into a problem.
const maxTrouble = 1000

// NodeTroubleProblems describes the troubles of a node that is up. A node whose drivers all fail, or that has a
// driver's fault, has a NodeUnhealthyProblem for that instead. needsDocker is false if it may do without Docker.
func NodeTroubleProblems(n *api.Node, needsDocker bool) (problems []api.Problem) {
	works := false
	for _, d := range n.Drivers {
		works = works || d.Healthy
	}
	troubles := troublesOf(n)
	if works && !n.Unhealthy() {
		troubles = append(driverTroubles(n, needsDocker), troubles...)
	}
	for _, t := range troubles {
		problems = append(problems, rated(api.Problem{ID: "trouble/" + n.ID + "/" + t.key, Kind: "node-trouble",
			Object: api.ProblemNode, Name: n.Name, NodeID: n.ID, Summary: t.summary,
			Reason: "The node reports: " + brief.Text(t.text, maxTrouble), Hint: t.hint}))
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
		found = append(found, NodeDisconnectedProblem(n))
	case n.AwaitsReboot() || f.JustRebooted:
		found = append(found, RebootProblem(n))
	}
	// A disk doesn't get better when its node goes down.
	found = slices.Concat(found, NodeDiskProblems(n), UnsupportedSetupProblems(n))
	if n.Status != api.NodeDown {
		found = append(found, NodeTroubleProblems(n, f.NeedsDocker)...)
	}
	return found
}

func unhealthyNodeProblem(n *api.Node) (_ api.Problem, ok bool) {
	works, why := false, ""
	for _, d := range n.Drivers {
		if d.Fault != "" {
			return NodeUnhealthyProblem(n)
		}
		works = works || d.Healthy
		why = max(why, d.Reason) // Any reason will do. max picks the same one in every order of the map.
	}
	if works || why == "" || n.Ineligible {
		return api.Problem{}, false
	}
	// An agent reports no fault if its engine has been down since it started. But the node can't run anything.
	p, _ := NodeUnhealthyProblem(n)
	p.Severity = api.SeverityWarning // The engine may still be starting.
	p.Reason = cmp.Or(n.Drivers[api.DefaultDriver].Reason, why) + "."
	p.Hint = "If the node isn't meant to run tasks, run 'cube node eligibility -disable " + n.Name + "'."
	return p, true
}

// NodeProblems returns api.NodeView.Problems, which has a line for each result of ProblemsOfNode.
func NodeProblems(n *api.Node, f NodeFacts) (lines []string) {
	for _, p := range ProblemsOfNode(n, f) {
		lines = append(lines, p.Summary+". "+p.Reason)
	}
	return lines
}
