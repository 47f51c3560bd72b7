package convert

import "github.com/hashicorp/hcl/v2/hclsyntax"

// group represents a Nomad task group. Cube has no groups, so group settings are copied to each task.
type group struct {
	*reader
	name       string
	singleTask bool // true if the group has one task, not counting sidecars and hooks
	part       bool // true while converting a sidecar or hook
	settings   *node
	ports      []nomadPort
	services   []*hclsyntax.Block

	// listeners maps port labels to the tasks that are assumed to listen on them. It only covers ports that are not
	// listed in any driver config.
	listeners map[string]*hclsyntax.Block
	claims    map[string]*hclsyntax.Block // volumes, by name
}

func (n *nomad) readGroup(b *hclsyntax.Block, from inherited) {
	r := n.open(b, "group."+short(b.Labels[0]))
	g := &group{reader: r, name: b.Labels[0], settings: &node{isBlock: true}, claims: map[string]*hclsyntax.Block{}}
	tasks, parts := partsOf(r.blocks("task"))
	g.singleTask = len(tasks) == 1
	if len(tasks) > 1 {
		n.warn(r.line, r.path, "the group's tasks may run on different nodes and do not share a network",
			"use service names to connect the tasks")
	}
	r.copy(g.settings, "count shutdown_delay")
	r.each("network", func(c *reader) { g.ports = append(g.ports, c.readNetwork()...) })
	r.each("ephemeral_disk", func(c *reader) { c.readDisk(g) })
	g.services = r.blocks("service")
	g.listeners = listeners(g.ports, tasks)
	common := r.inherit(from)
	common.meta = append(common.meta, r.pairs("meta")...)
	for _, v := range r.blocks("volume") {
		if len(v.Labels) == 1 {
			g.claims[v.Labels[0]] = v
		}
	}
	for _, t := range tasks {
		main, taken := n.readTask(t, g, common), nameSet{}
		if hook, _ := lifecycle(t); main == nil || hook != "" {
			continue
		}
		for _, part := range parts {
			n.readPart(part, g, main, taken)
		}
	}
	for _, p := range g.ports {
		if !p.used {
			n.drop(p.node.origin, p.node.what, "no task in the group lists this port in config { ports = [...] }",
				"define port \""+p.node.label+"\" in the task that listens on it")
		}
	}
	for _, s := range g.services {
		n.drop(line(s), r.path+".service", "no task in the group uses the service's port", "define a check in the task")
	}
	r.reportUnused()
}
