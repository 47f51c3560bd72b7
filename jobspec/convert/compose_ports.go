package convert

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-connections/nat"

	"cube/api"
)

// port is a port that a service listens on.
type port struct {
	label     string // preferred label; can be empty
	static    string // expression for the host port; empty for a dynamic port
	published int    // the host port, unless it is dynamic or unknown
	to        int
	udp       bool
	public    bool
	line      int
	what      string // path in the source
	note      string
}

// readPorts parses ports in either the long form or the short form, [address:][published:]target[/protocol]. Port
// ranges are supported.
func (s *service) readPorts(e entry) {
	for i, item := range e.value.items {
		what := fmt.Sprintf("%s.ports[%d]", s.path, i)
		switch {
		case item.isMap() && item.get("target") == nil:
			s.compose.drop(item.line, what, "no target port is specified", "")
		case item.isMap():
			value := func(key string) string { return item.get(key).scalar() }
			if p, ok := s.newPort(item.line, what, value("protocol")); ok {
				p.label = value("name")
				s.addPorts(p, item.get("target"), value("published"), value("host_ip"))
			}
		case item.isScalar():
			spec, protocol, _ := strings.Cut(item.text, "/")
			parts := fields(spec)
			last := len(parts) - 1
			published, host := "", ""
			if last > 0 {
				published = parts[last-1]
				host = strings.Trim(strings.Join(parts[:last-1], ":"), "[]")
			}
			if strings.HasPrefix(published, "[") {
				// This field is actually an IPv6 address, so no published port was given.
				published, host = "", strings.Trim(published, "[]")
			}
			if p, ok := s.newPort(item.line, what, protocol); ok {
				s.addPorts(p, &tree{kind: item.kind, tag: "!!str", text: parts[last], line: item.line}, published, host)
			}
		}
	}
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

// newPort returns a port whose number is not set yet. It returns false if Cube doesn't support the protocol.
func (s *service) newPort(line int, what, protocol string) (port, bool) {
	protocol = s.freeze(protocol, line, what)
	if protocol = strings.ToLower(protocol); protocol != "" && protocol != "tcp" && protocol != api.PortUDP {
		s.compose.drop(line, what, "Cube only supports TCP and UDP ports, not "+short(protocol), "")
		return port{}, false
	}
	return port{udp: protocol == api.PortUDP, line: line, what: what}, true
}

// addPorts adds a copy of p for a single port or for every port in a range.
func (s *service) addPorts(p port, target *tree, published, host string) {
	what := p.what
	host, _ = s.resolved(host)
	if p.public = host == "" || host == "0.0.0.0" || host == "::"; !p.public {
		p.note = "Compose publishes this port on " + short(host) + " only, so it stays private to the cluster"
		s.compose.warn(target.line, what, p.note, "to open it on all addresses, set public = true")
	}
	text, ok := s.constant(target, what)
	if !ok {
		return
	}
	first, last, ok := portRange(text)
	if !ok {
		s.compose.drop(target.line, what, "invalid port "+short(text), "")
		return
	}
	if last == first && strings.Contains(published, "$") {
		// The published port may be a variable, unless the target is a range.
		if n, ok := s.number(&tree{kind: target.kind, tag: "!!str", text: published, line: target.line}, what); ok {
			p.static, p.to = n, first
			current, _ := s.resolved(published)
			p.published, _ = strconv.Atoi(current)
			s.ports = append(s.ports, p)
			return
		}
	}
	from := 0
	published = s.freeze(published, target.line, what)
	if published != "" && published != "0" { // 0 means any free port
		to := 0
		from, to, ok = portRange(published)
		switch {
		case !ok || to-from != last-first && last != first:
			s.compose.drop(target.line, what, "the published ports "+short(published)+" do not match "+short(text), "")
			return
		case last == first && to > from:
			s.compose.warn(target.line, what, "a dynamic port is used instead of the range "+short(published), "")
			from = 0
		}
	}
	for i := range last - first + 1 {
		p.to = first + i
		p.static, p.published = "", 0
		if from > 0 {
			p.published = from + i
			p.static = strconv.Itoa(p.published)
		}
		s.ports = append(s.ports, p)
	}
}

// portRange parses a port or port range, such as 80 or 80-85. It rejects ranges that exceed the per-task port limit.
func portRange(s string) (first, last int, ok bool) {
	first, last, err := nat.ParsePortRangeToInt(strings.TrimSpace(s))
	return first, last, err == nil && first > 0 && last-first < api.MaxNameLength
}

// readExpose converts exposed ports to published ports, because tasks can only reach each other on declared ports.
func (s *service) readExpose(e entry) {
	for i, item := range e.value.items {
		text, ok := s.constant(item, fmt.Sprintf("%s.expose[%d]", s.path, i))
		if !ok {
			continue
		}
		text, protocol, _ := strings.Cut(text, "/")
		first, last, fits := portRange(text)
		if !fits {
			s.drop(item.line, fmt.Sprintf("expose[%d]", i), "invalid port "+short(item.text), "")
			continue
		}
		p, ok := s.newPort(item.line, s.path+".expose", protocol)
		for p.to = first; ok && p.to <= last; p.to++ {
			s.ensurePort(p)
		}
	}
}

// portIndex returns the index of the given TCP port in s.ports, adding the port if necessary.
func (s *service) portIndex(to, line int) int {
	return s.ensurePort(port{to: to, line: line, what: s.path + ".expose"})
}

func (s *service) ensurePort(p port) int {
	if i := slices.IndexFunc(s.ports, func(o port) bool { return o.to == p.to && o.udp == p.udp }); i >= 0 {
		return i
	}
	s.ports = append(s.ports, p)
	return len(s.ports) - 1
}

// writePorts assigns a label to each port, adds it to the task, and updates the checks and routes.
func (s *service) writePorts() {
	labels := nameSet{}
	fixed := false
	for i := range s.ports {
		p := &s.ports[i]
		if p.udp && p.label == "" {
			p.label = portLabel("", p.to) + "-udp"
		}
		p.label = labels.unique(portLabel(p.label, p.to))
		b := s.task.block("port", p.label, p.line).named(p.what)
		if p.note != "" {
			b.note(p.note)
		}
		if p.static != "" {
			fixed = true
			b.attr("static", p.static, p.line)
		}
		b.attr("to", strconv.Itoa(p.to), p.line)
		if p.public || p.static != "" {
			b.attr("public", strconv.FormatBool(p.public), p.line)
		}
		if p.udp {
			b.attr("protocol", quote(api.PortUDP), p.line)
		} else {
			s.warnIfEdgePort(b, p.published)
		}
	}
	for _, user := range s.task.children {
		if a := user.find("port"); (user.key == "check" || user.key == "route") && a != nil {
			if i, err := strconv.Atoi(a.value); err == nil {
				a.value = quote(s.ports[i].label)
			}
		}
	}
	if count := s.task.find("count"); count != nil && count.value != "0" && fixed {
		s.warn(count.origin, "ports", "only one instance per node can use a static port",
			`remove the "static" attribute to use dynamic ports`)
	}
}
