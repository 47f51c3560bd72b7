package convert

import (
	"path"
	"slices"

	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// nomadTask holds the state for converting a Nomad task.
type nomadTask struct {
	*reader
	group  *group
	out    *node
	driver string
	config []*hclsyntax.Block // driver config; empty if the driver is not supported
	ports  []string           // port labels listed in the driver config
	moved  []movedPath

	// Legacy jobs define ports in the task's resources block and map them with port_map.
	ownPorts []nomadPort
	portMap  []pair
}

// readTask converts a task. It returns nil if the task cannot be converted.
func (n *nomad) readTask(b *hclsyntax.Block, g *group, from inherited) *nomadTask {
	if len(b.Labels) != 1 {
		n.drop(line(b), "task", "no name is specified", "")
		return nil
	}
	name := b.Labels[0]
	path := "task." + short(name)
	if g.name != n.name || !g.singleTask {
		path = "group." + short(g.name) + "." + path
	}
	t := &nomadTask{reader: n.open(b, path), group: g}
	if n.tasks[dnsLabel(name, "task")] {
		name = g.name + "-" + name
	}
	t.out = &node{key: "task", label: dnsLabel(name, "task"), origin: t.line, isBlock: true, what: path}
	if !t.readDriver() || !t.readLifecycle() {
		return nil
	}
	t.out.label = n.tasks.unique(t.out.label)
	n.job.children = append(n.job.children, t.out)
	n.hasArtifacts = len(t.blocks("artifact")) > 0
	t.each("artifact", t.readArtifact)
	t.readConfig()
	t.copy(t.out, "user shutdown_delay kill_signal kill_timeout")
	t.groupSettings()
	t.out.pairs("env", t.pairs("env"), t.line)
	t.moveArtifactPaths()
	n.hasArtifacts = false
	common := t.inherit(from)
	t.warnOfRetries(common)
	t.out.pairs("meta", lastWins(append(common.meta, t.pairs("meta")...)), t.line)
	resources := t.blocks("resources")
	for _, r := range resources {
		t.readResources(t.open(r, path+".resources"))
	}
	if len(resources) == 0 {
		t.readResources(&reader{nomad: n, body: &hclsyntax.Body{}, path: path + ".resources", line: t.line})
	}
	t.completeSandbox()
	t.writePorts()
	t.addUDPPorts()
	for _, block := range slices.Concat(common.blocks, common.placement) {
		t.out.children = append(t.out.children, block.clone())
	}
	t.readPayload()
	t.readServices()
	t.each("logs", t.readLogs)
	t.readClaims()
	t.reportUnused()
	return t
}

// groupSettings copies group-level settings to the task.
func (t *nomadTask) groupSettings() {
	if t.group.settings == nil {
		return
	}
	for _, s := range t.group.settings.children {
		if t.out.find(s.key) != nil || s.key == "disk" {
			continue
		}
		needsNoCount := t.everyNode || s.value == "1"
		if s.key == "count" && needsNoCount {
			continue
		}
		t.out.children = append(t.out.children, s.clone())
	}
}

// readPayload converts the dispatch_payload block.
func (t *nomadTask) readPayload() {
	t.each("dispatch_payload", func(r *reader) {
		file, ok := r.constant("file")
		if !ok {
			return
		}
		out := t.out.ensure("dispatch_payload", r.line).named(r.path)
		out.attr("file", quote(path.Base(file)), r.line)
		t.annotate(out, r.line, r.path, "the payload is not written to local/; CUBE_PAYLOAD_FILE contains its path",
			"use ${CUBE_PAYLOAD_FILE} in args and env")
	})
}

// lastWins removes duplicate keys. Each key keeps its first position and its last value.
func lastWins(entries []pair) []pair {
	var out []pair
	for _, p := range entries {
		if i := slices.IndexFunc(out, func(o pair) bool { return o.key == p.key }); i >= 0 {
			out[i] = p
			continue
		}
		out = append(out, p)
	}
	return out
}
