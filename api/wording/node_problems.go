package wording

import (
	"fmt"
	"maps"
	"slices"

	"cube/api"
)

// NodeProblems lists any problems with the node. The disconnected argument is true if the node is known to have no
// session.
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
	for _, name := range slices.Sorted(maps.Keys(n.Drivers)) {
		d := n.Drivers[name]
		if d.Healthy || d.Reason == "" || d.Fault == api.FaultFull {
			continue
		}
		// Ignore drivers that are not installed, except for the default one on a node that isn't made for sandboxes.
		expected := name == api.DefaultDriver && (d.Fault != "" || !n.Drivers[api.DriverExec].Healthy)
		if !d.Detected && !expected {
			continue
		}
		out = append(out, "driver "+name+": "+d.Reason)
	}
	for _, p := range UnsupportedSetupProblems(n) {
		out = append(out, p.Line())
	}
	if n.AgentName != "" {
		out = append(out, fmt.Sprintf("its agent uses the name %s. Restart the agent with -name %s, or use 'cube node rename' if you made this change", n.AgentName, n.Name))
	}
	troubleAttributes := []string{
		"client.trouble", "container.trouble", "edge.trouble", "names.trouble", "driver.docker.trouble",
	}
	for _, name := range troubleAttributes {
		if reason := n.Attributes[name]; reason != "" {
			out = append(out, reason)
		}
	}
	if reason := n.Attributes["device.trouble"]; reason != "" {
		out = append(out, "device not available: "+reason)
	}
	if reason := n.Attributes["volume.trouble"]; reason != "" {
		out = append(out, "volume not available: "+reason)
	}
	return out
}
