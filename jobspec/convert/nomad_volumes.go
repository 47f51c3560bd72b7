package convert

import (
	"path"
	"slices"
	"strings"
)

const (
	lostData = "data written there is lost when the container is removed"
	keepData = "add its directory to the node's configuration"
	addFiles = "add the files to the image"
	addMount = addFiles + ", or add the directory to the node's configuration and use a volume block"
)

// cleanPath normalizes the path in an HCL expression, because Cube only accepts clean paths.
func cleanPath(expression string) string {
	inner, quoted := strings.CutPrefix(expression, `"`)
	inner = strings.TrimSuffix(inner, `"`)
	switch {
	case !quoted:
		return expression
	case strings.Contains(inner, "${"):
		return `"` + strings.TrimRight(inner, "/") + `"`
	case strings.HasPrefix(inner, "/"):
		return `"` + path.Clean(inner) + `"`
	}
	return expression
}

// addVolume adds a node volume to a task.
func (c *conversion) addVolume(task *node, line int, what, source, destination string) *node {
	name := dnsLabel(source, "data")
	if slices.ContainsFunc(task.children, func(n *node) bool { return n.key == "volume" && n.label == name }) {
		c.drop(line, what, "volume "+name+" is already mounted in this container", "")
		return nil
	}
	v := task.block("volume", name, line).named(what)
	v.attr("destination", cleanPath(destination), line)
	return v
}

// isSingleWriterVolume reports whether n is a writable volume with the default access mode.
func isSingleWriterVolume(n *node) bool {
	return n.key == "volume" && n.find("access") == nil && n.find("read_only") == nil
}

// warnAboutSplitVolumes finds the services that Cube would refuse, because each instance gets its own volume. Only the
// user knows whether that is intended.
func (c *conversion) warnAboutSplitVolumes(n *node) {
	if kind := n.text("type"); kind != "" && kind != "service" {
		return
	}
	several := n.key == "task" && !slices.Contains([]string{"", "0", "1"}, n.text("count"))
	for _, child := range n.children {
		switch {
		case child.key == "job" || child.key == "task":
			c.warnAboutSplitVolumes(child)
		case several && isSingleWriterVolume(child):
			c.annotate(child, child.origin, child.what,
				"Cube refuses a count above 1, because each instance would get its own volume "+child.label,
				`set replicated = true if the program copies its data, or access = "multi-writer" to share the files`)
		}
	}
}

// notMounted records a finding for a bind mount that was dropped.
func (c *conversion) notMounted(task *node, line int, what string, m mount, advice string) {
	why := short(m.target) + " is not mounted"
	if m.source != "" {
		why = short(m.source) + " at " + why
	}
	if !m.readOnly {
		why += ", and " + lostData
	}
	c.annotate(task, line, what, why, advice)
}

// readClaims converts the volumes that a task mounts.
func (t *nomadTask) readClaims() {
	t.each("volume_mount", func(r *reader) {
		name, _ := r.constant("volume")
		at := r.text("destination")
		mounted, _ := r.constant("read_only")
		r.skip("propagation_mode", "selinux_label")
		lost := func(why string) {
			volume := "volume " + short(name) + " at " + short(at)
			t.annotate(t.out, r.line, r.path, volume+" is missing: "+why+", and "+lostData, "")
		}
		claim := t.group.claims[name]
		if claim == nil {
			lost("the group does not define it")
			return
		}
		kind, _ := plainAttribute(claim, "type")
		source, plain := plainAttribute(claim, "source")
		switch {
		case kind != "host" || !plain:
			lost("Cube only supports node-local volumes")
			return
		case r.attr("destination") == nil:
			lost("no destination is specified")
			return
		}
		destination, ok := r.expression(r.attr("destination").Expr, r.path+".destination")
		if !ok {
			return
		}
		v := t.addVolume(t.out, r.line, r.path, source, destination)
		if v == nil {
			return
		}
		t.warn(r.line, r.path,
			"Cube does not know Nomad's host volume "+short(source)+", so the task starts without its data", keepData)
		readOnly, _ := plainAttribute(claim, "read_only")
		mode, _ := plainAttribute(claim, "access_mode")
		switch {
		case mounted == "true" || readOnly == "true" || strings.HasSuffix(mode, "reader-only"):
			v.attr("read_only", "true", r.line)
		// In Nomad, these access modes let all instances write to the volume.
		case !strings.HasSuffix(mode, "single-writer") && mode != "single-node-writer":
			v.attr("access", `"multi-writer"`, r.line)
		}
	})
}

// readDisk reads the group's ephemeral disk. Nomad can hand /alloc/data to the next instance. In Cube, that takes a
// volume, which also ties the instance to its node, so the user has to choose it.
func (r *reader) readDisk(g *group) {
	r.copyAs("size", g.settings, "disk")
	for _, key := range []string{"sticky", "migrate"} {
		if a := r.attr(key); a != nil {
			if value, _ := plainText(a.Expr); value != "false" {
				r.drop(a.NameRange.Start.Line, r.path+"."+key, "a new instance starts without the files in /alloc/data",
					`to keep them, add volume "data" { destination = "/alloc/data" }`)
			}
		}
	}
}

// mount is an entry in the docker driver's volumes or mounts.
type mount struct {
	source, target string
	readOnly       bool
}

// shortMount parses the short mount syntax: source:target:options or a bare target.
func shortMount(text string) mount {
	parts := fields(text)
	if len(parts) == 1 {
		return mount{target: parts[0]}
	}
	modes := strings.Split(strings.Join(parts[2:], ":"), ",")
	return mount{source: parts[0], target: parts[1], readOnly: slices.Contains(modes, "ro")}
}

// fields splits s on colons, ignoring any inside ${} or [].
func fields(s string) []string {
	var out []string
	from, depth := 0, 0
	for i := range len(s) {
		switch s[i] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case ':':
			if depth == 0 {
				out = append(out, s[from:i])
				from = i + 1
			}
		}
	}
	return append(out, s[from:])
}
