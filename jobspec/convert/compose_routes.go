package convert

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"cube/jobspec/shell"
)

// labelsAndRoutes turns Traefik labels into routes, and returns the labels that are still needed.
func (s *service) labelsAndRoutes(e entry, key string) []pair {
	t := traefik{}
	var hosts hostVariables
	var settings []pair
	add := func(name, value string, line int) {
		if strings.HasSuffix(name, ".rule") {
			value = hosts.hide(value)
		}
		settings = append(settings, pair{name, value, line})
		if resolved, ok := s.resolved(value); ok {
			value = resolved
		}
		t.add(name, value, line)
	}
	for _, item := range e.value.items {
		name, value, _ := strings.Cut(item.text, "=")
		resolved, _ := s.resolved(name)
		add(cmp.Or(resolved, name), value, item.line)
	}
	for _, l := range e.value.entries {
		add(l.key, l.value.text, l.line)
	}
	converted := s.writeRoutes(s.task, t, s.path+"."+key, s.routePort)
	for _, l := range settings {
		if l.key == "traefik.enable" || converted && isTraefik(l.key) && !strings.HasSuffix(l.key, ".certresolver") {
			s.freeze(l.value, l.line, s.path+"."+key)
		}
	}
	if converted {
		s.restoreHosts(hosts)
		e.value = &tree{
			items:   slices.DeleteFunc(slices.Clone(e.value.items), func(t *tree) bool { return isTraefik(t.text) }),
			entries: slices.DeleteFunc(slices.Clone(e.value.entries), func(l entry) bool { return isTraefik(l.key) }),
		}
	}
	return s.labels(e)
}

func isTraefik(label string) bool { return strings.HasPrefix(label, "traefik.") }

// hostVariables holds the references in the host names of Traefik rules. While a rule is read, a marker that is valid
// in a host name takes the place of each.
type hostVariables []shell.Part

func marker(i int) string { return "__" + strconv.Itoa(i) + "__" }

// written returns a part in Compose's syntax.
func written(p shell.Part) string {
	if p.Name == "" {
		return strings.ReplaceAll(p.Literal, "$", "$$")
	}
	return "${" + p.Name + p.Operator + p.Word + "}"
}

// hide returns the rule with markers instead of the references in its host names.
func (h *hostVariables) hide(rule string) string {
	parts, _ := shell.Scan(rule)
	var out strings.Builder
	for _, p := range parts {
		before := out.String()
		quoted := (strings.Count(before, "`")+strings.Count(before, `"`))%2 == 1
		if p.Name == "" || !quoted || strings.LastIndex(before, "Host(") <= strings.LastIndex(before, ")") {
			out.WriteString(written(p))
			continue
		}
		if !slices.Contains(*h, p) {
			*h = append(*h, p)
		}
		out.WriteString(marker(slices.Index(*h, p)))
	}
	return out.String()
}

// restoreHosts moves each host with a marker from the route's label, which can't have variables, to an attribute.
func (s *service) restoreHosts(hosts hostVariables) {
	labels := nameSet{}
	for _, route := range s.task.children {
		if route.key != "route" {
			continue
		}
		labels[route.label] = true
		host, path, hasPath := strings.Cut(route.label, "/")
		marked := host
		for i, ref := range hosts {
			if strings.Contains(host, marker(i)) {
				host = strings.ReplaceAll(host, marker(i), written(ref))
				s.variable(ref.Name, route.origin).hostname = true
			}
		}
		if host == marked {
			continue
		}
		route.label = labels.unique("main")
		route.attr("host", s.expand(host, route.origin, false, 0).String(), route.origin)
		if hasPath {
			route.attr("path", quote("/"+path), route.origin)
		}
	}
}

// warnIfEdgePort records a finding for a TCP port block whose static port is one that edge nodes use.
func (c *conversion) warnIfEdgePort(port *node, static int) {
	if static == 80 || static == 443 {
		c.annotate(port, port.origin, port.what, "edge nodes use port "+strconv.Itoa(static)+
			" themselves, so the task can't run on them",
			`to serve HTTP through the edge, remove "static" and add a route`)
	}
}

// routePort returns the index of a route's port. writePorts later replaces the index with the port's label.
func (s *service) routePort(number string, line int) string {
	if to, err := strconv.Atoi(number); err == nil {
		return strconv.Itoa(s.portIndex(to, line))
	}
	if len(s.ports) == 0 {
		s.warn(line, "labels", "the route's port is unknown, so 80 is used", "check which port the image listens on")
		return strconv.Itoa(s.portIndex(80, line))
	}
	return ""
}

func (s *service) warnIfTraefik() {
	if name, _, _ := strings.Cut(path.Base(s.task.text("image")), ":"); name == "traefik" {
		s.annotate(s.task, s.task.origin, "image", "Cube's edge nodes serve routes on ports 80 and 443",
			"remove this task once all of its routers have been converted to routes")
	}
}
