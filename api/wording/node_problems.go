package wording

import (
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

// NodeProblems returns api.NodeView.Problems, which programs read. People get the cluster's list instead. disconnected
// is true if the node is known to have no session.
func NodeProblems(n *api.Node, disconnected bool) []string {
	var out []string
	if n.StatusReason != "" && n.Status != api.NodeReady {
		out = append(out, string(n.Status)+": "+Reason(n.StatusReason))
	}
	if n.Status == api.NodeReady && disconnected {
		out = append(out,
			"disconnected from the servers. Its instances keep running but will be replaced if the node goes down")
	}
	for _, d := range n.LowDisks {
		if n.Status != api.NodeDown {
			out = append(out, LowDisk(d))
		}
	}
	isForSandboxes := n.Drivers[api.DriverExec].Healthy && n.Drivers[api.DefaultDriver].Fault == ""
	for _, t := range driverTroubles(n, !isForSandboxes) {
		out = append(out, t.text)
	}
	for _, p := range UnsupportedSetupProblems(n) {
		out = append(out, p.Line())
	}
	for _, t := range troublesOf(n) {
		out = append(out, t.text)
	}
	return out
}
