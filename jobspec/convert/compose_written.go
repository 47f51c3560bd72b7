package convert

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"cube/api/brief"
	"cube/jobspec/shell"
)

// Written is a value with variables, as the project's files have it.
//
// The translation works with the variables' present values, because compose-go and its own decisions need them.
// Afterwards, keepVariables finds each such value in the draft, and puts its variables back.
type Written struct {
	Key    string // from the service or from the top, without the indexes of lists, as in ports.published
	Text   string // with markers; empty for env files that the task can't read itself
	Hidden bool   // the loaded project has the markers too
	Line   bool   // it is a command that Compose splits into words
	Bare   bool   // it is a name in environment or build.args that passes a variable on
}

const routesKey = extensionKey + ".routes"

// keepVariables writes the project's variables into the draft, and reports those that it can't.
func (c *compose) keepVariables() {
	all := map[int]bool{}
	for _, s := range c.services {
		c.used = s.written
		s.keepOwnVariables()
		maps.Copy(all, s.written)
	}
	c.used = all
	for _, w := range c.project.Written[""] {
		if w.Hidden {
			c.checkHidden(w.Key, w)
		} else {
			c.warnFrozen(w.Key, w.Text)
		}
	}
}

func (s *service) keepOwnVariables() {
	s.repeats = map[string]int{}
	for _, w := range s.project.Written[s.spec.Name] {
		for _, piece := range s.pieces(w) {
			s.repeats[piece.Key+" "+piece.Text]++
		}
	}
	kept := map[Written]bool{}
	for _, w := range s.project.Written[s.spec.Name] {
		key := s.key + "." + w.Key
		if w.Hidden {
			s.checkHidden(key, w)
			continue
		}
		if w.Key == "env_file" && w.Text == "" {
			s.warnAt(key, key, "the task only gets the variables that these files set now", "add new ones to its env")
		}
		for _, piece := range s.pieces(w) {
			if len(s.project.Hidden.markers(piece.Text)) == 0 {
				continue
			}
			kept[piece] = kept[piece] || s.keep(piece)
			if !kept[piece] {
				s.warnFrozen(key, piece.Text)
			}
		}
		s.warnAboutEmpty(key, w.Text)
	}
}

// checkHidden reports what the translation has lost of a value that had its markers all along.
func (c *compose) checkHidden(key string, w Written) {
	markers := c.project.Hidden.markers(w.Text)
	if slices.ContainsFunc(markers, func(i int) bool { return !c.used[i] }) {
		c.warnFrozen(key, w.Text)
		return
	}
	c.warnAboutEmpty(key, w.Text)
	if !w.Line {
		return
	}
	words, _, _ := shell.Split(w.Text) // The project has loaded, so the line is valid.
	longer, _, _ := shell.Split(strings.ReplaceAll(w.Text, markerEnd, "a b"))
	if len(longer) > len(words) && c.project.Hidden.SplitsAlike(w.Text) {
		c.warnAt(key, key, "the value of "+c.names(w.Text)+" stays one argument, even if it gets spaces",
			"for several arguments, use shellwords()")
	}
}

// SplitsAlike reports whether each word of a command line with markers is one word once the values are in.
func (h *HiddenValues) SplitsAlike(line string) bool {
	marked, operator, err := shell.Split(line)
	plain, _, _ := shell.Split(h.Reveal(line))
	same := func(marked, plain string) bool { return h.Reveal(marked) == plain }
	return err != nil || operator >= 0 || slices.EqualFunc(marked, plain, same)
}

func (c *compose) warnFrozen(key, text string) {
	c.warnAt(key, key, "the task file has the present value of "+c.names(text)+", and won't follow a change",
		"edit the task file then")
}

func (c *compose) warnAboutEmpty(key, text string) {
	for _, i := range c.project.Hidden.markers(text) {
		h := c.project.Hidden.list[i]
		if c.used[i] && (h.Operator == "+" || (h.Operator == "-" && h.Unset)) {
			c.warnAt(key, key, "an empty "+h.Name+" counts as not set", "")
		}
	}
}

func (c *compose) names(text string) string {
	var names []string
	for _, i := range c.project.Hidden.markers(text) {
		names = append(names, c.project.Hidden.list[i].Name)
	}
	slices.Sort(names)
	return brief.List(slices.Compact(names), 5)
}

// pieces turns the short form of a port or a mount into the keys of the long one.
func (s *service) pieces(w Written) (pieces []Written) {
	parts := strings.Split(w.Text, ":")
	var keys []string
	switch {
	case w.Key == routesKey:
		host, _, _ := strings.Cut(w.Text, "/")
		return []Written{{Key: w.Key + ".host", Text: host}, {Key: w.Key + ".path", Text: w.Text[len(host):]}}
	case w.Key == "ports":
		parts[len(parts)-1] = strings.TrimSuffix(strings.TrimSuffix(parts[len(parts)-1], "/tcp"), "/udp")
		slices.Reverse(parts)
		keys = []string{"target", "published", "host_ip"}
	case w.Key == "volumes" && len(parts) > 1:
		keys = []string{"source", "target", "mode"}
	}
	if len(parts) > len(keys) {
		return []Written{w}
	}
	for i, text := range parts {
		pieces = append(pieces, Written{Key: w.Key + "." + keys[i], Text: text})
	}
	return pieces
}

// keep puts a value's variables back, and reports whether the task now follows them.
func (s *service) keep(w Written) bool {
	plain := s.project.Hidden.Reveal(w.Text)
	switch w.Key {
	case "image":
		return s.builder() == s || s.replace(s.attributes("image", "image"), w)
	case "scale", "deploy.replicas":
		if plain == "1" && s.task.find("count") == nil && !HasSchedule(s.spec) {
			s.task.attr("count", "1", 0).named(s.key + ".deploy.replicas")
		}
		return s.replace(s.attributes("deploy.replicas", "count"), w)
	case "mem_limit", "deploy.resources.limits.memory":
		return s.keepSize(w.Text, s.attributes("mem_limit", "memory_max"), s.impliedSwap())
	case "mem_reservation", "deploy.resources.reservations.memory":
		return s.keepSize(w.Text, s.attributes("mem_reservation", "memory"))
	case "shm_size":
		return s.keepSize(w.Text, s.attributes("shm_size", "shm_size"))
	case "deploy.resources.limits.cpus":
		return s.replace(s.attributes("cpus", "cpu_max"), w)
	case "ports.published":
		return s.replace(s.attributes("ports", "static"), w)
	case "ports.host_ip":
		return s.replace(s.attributes("ports", "address"), w)
	case "ports.target":
		return s.spec.NetworkMode != "host" && s.replace(s.attributes("ports", "to"), w)
	case "expose", routesKey + ".port":
		return s.keepPort(w)
	case "volumes.source":
		return s.keepHostPath(w.Text)
	case routesKey + ".host", routesKey + ".path":
		return s.keepRoute(w)
	case "container_name", "hostname": // In a project that spreads, they are aliases.
		return !s.spreads && s.replace(s.attributes(w.Key, w.Key), w)
	}
	if attributes := s.attributes(w.Key, ""); len(attributes) > 0 {
		return s.replace(attributes, w)
	}
	block, name, _ := strings.CutLast(w.Key, ".")
	return s.replace(s.attributes(block, name), w)
}

// attributes returns the attributes that come from a key of the service. With a name, only those of that name.
func (s *service) attributes(from, name string) (found []*node) {
	var visit func(n *node, what string)
	visit = func(n *node, what string) {
		what = cmp.Or(n.what, what)
		if !n.isBlock && what == s.key+"."+from && cmp.Or(name, n.key) == n.key {
			found = append(found, n)
		}
		for _, child := range n.children {
			visit(child, what)
		}
	}
	if HasSchedule(s.spec) {
		visit(s.job, "")
	} else {
		visit(s.task, "")
	}
	return found
}

// replace writes a text's variables into the attributes that have its present value. It fails if there are more of
// them than the service has such texts, because then one of them only happens to have that value.
func (s *service) replace(attributes []*node, w Written) bool {
	plain := s.project.Hidden.Reveal(w.Text)
	attributes = slices.DeleteFunc(attributes, func(a *node) bool { return !holds(a.value, plain) })
	if len(attributes) == 0 || len(attributes) > max(1, s.repeats[w.Key+" "+w.Text]) {
		return false
	}
	value := s.visibleExpression(w.Text)
	for _, a := range attributes {
		switch {
		case a.value == "true", a.value == "false":
			a.value = "tobool(" + value + ")"
		case a.value[0] == '[':
			a.value = strings.Replace(a.value, quote(plain), value, 1)
		case a.value[0] == '"':
			a.value = value
		default:
			a.value = "tonumber(" + value + ")"
		}
	}
	return true
}

// holds reports whether an attribute's value is a text, the same number or duration, or a list with that text.
func holds(value, text string) bool {
	if value == quote(text) || value == text {
		return true
	}
	if value[0] == '[' {
		return strings.Count(value, quote(text)) == 1 && text != ""
	}
	if d, err := brief.ParseDuration(text); err == nil && value == quote(brief.Duration(d)) {
		return true
	}
	n, err := strconv.ParseFloat(text, 64)
	return err == nil && value == strconv.FormatFloat(n, 'f', -1, 64)
}

// impliedSwap returns the swap that follows the memory limit.
func (s *service) impliedSwap() []*node {
	if s.spec.MemSwapLimit != 0 {
		return nil
	}
	return s.attributes("memswap_limit", "swap")
}

// keepSize translates Docker's units, in which 512m and 512MB mean 512MiB.
func (s *service) keepSize(text string, attributes ...[]*node) bool {
	plain := strings.ToUpper(s.project.Hidden.Reveal(text))
	if len(attributes[0]) == 0 || !strings.ContainsAny(plain, "KMG") || s.spec.MemSwapLimit != 0 {
		return false
	}
	for _, a := range slices.Concat(attributes...) {
		a.value = `"${trim(upper(` + s.visibleExpression(text) + `), "IB")}iB"`
	}
	return true
}

// keepPort follows a port that the service exposes or routes to. It may be one that ports has made.
func (s *service) keepPort(w Written) bool {
	text := strings.TrimSuffix(strings.TrimSuffix(w.Text, "/tcp"), "/udp")
	if s.replace(slices.Concat(s.attributes("expose", "to"), s.attributes(routesKey, "to")), Written{Text: text}) {
		return true
	}
	for _, p := range s.ports {
		if strconv.Itoa(p.to) == s.project.Hidden.Reveal(text) {
			return strings.HasPrefix(p.block.text("to"), "tonumber(") &&
				p.block.find("to").value == "tonumber("+s.visibleExpression(text)+")"
		}
	}
	return w.Key == "expose" // The job doesn't use it.
}

func (s *service) keepHostPath(text string) bool {
	source := path.Clean(s.project.Hidden.Reveal(text))
	var binds []string
	for _, m := range s.hostPaths {
		if path.Clean(m.Source) == source {
			binds = append(binds, m.bind())
		}
	}
	if len(binds) != 1 || source != s.project.Hidden.Reveal(text) {
		return false
	}
	return s.replace(s.attributes("volumes", "host_paths"), Written{Text: text + strings.TrimPrefix(binds[0], source)})
}

// keepRoute moves a route's host and path out of its label, which can't have variables.
func (s *service) keepRoute(w Written) bool {
	plain := s.project.Hidden.Reveal(w.Text)
	for _, b := range s.task.children {
		host, below, hasPath := strings.Cut(b.label, "/")
		if b.key != "route" || b.find("host") != nil || (host != plain && "/"+below != plain) {
			continue
		}
		b.label = s.task.freeLabel("route", "main")
		b.attr("host", quote(host), 0)
		if hasPath {
			b.attr("path", quote("/"+below), 0)
		}
	}
	return s.replace(s.attributes(routesKey, strings.TrimPrefix(w.Key, routesKey+".")), w)
}
