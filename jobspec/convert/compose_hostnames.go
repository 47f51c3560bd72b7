package convert

import (
	"slices"
	"strings"
)

// findHostNames warns about service names that are used as hostnames, because Cube doesn't resolve them. Without the
// warning, the conversion would look clean but the application would fail to connect.
func (s *service) findHostNames() {
	check := func(key string, t *tree) {
		text := t.text
		if resolved, ok := s.resolved(text, 0); ok {
			text = resolved
		}
		for _, other := range s.services {
			s.findHostName(t.line, key, text, other)
		}
	}
	for _, key := range []string{"environment", "command", "entrypoint", "healthcheck"} {
		t := s.body.get(key)
		if t == nil {
			continue
		}
		for _, e := range t.entries {
			e.value.scalars(func(v *tree) { check(key+"."+e.key, v) })
		}
		for _, item := range t.items {
			name, _, _ := strings.Cut(item.text, "=")
			item.scalars(func(v *tree) { check(key+"."+strings.TrimSpace(name), v) })
		}
		if t.isScalar() {
			check(key, t)
		}
	}
}

// findHostName warns if text uses the given service's name as a hostname. This includes a service referring to itself.
func (s *service) findHostName(line int, key, text string, other *service) {
	for _, name := range other.hostNames() {
		switch {
		case other != s && containsHost(key, text, name):
			s.warn(line, short(key), "Cube does not resolve the service name "+short(name),
				"use a node address and a static port to reach "+other.task.label)
			return
		case other == s && containsHost("", text, name):
			s.warn(line, short(key), "Cube does not resolve the service name "+short(name),
				"use localhost, or the node's address if other tasks need to connect")
			return
		}
	}
}

// hostNames returns the names by which other containers can reach a service in Compose.
func (s *service) hostNames() []string {
	out := []string{s.name}
	if name := s.body.get("container_name").scalar(); name != "" {
		out = append(out, name)
	}
	for _, network := range s.body.get("networks").pairsOf() {
		for _, alias := range network.value.get("aliases").itemsOf() {
			if alias.text != "" {
				out = append(out, alias.text)
			}
		}
	}
	return out
}

// containsHost reports whether text appears to use name as a hostname. It matches name:port, //name and @name, as well
// as the bare name in variables such as DB_HOST.
func containsHost(key, text, name string) bool {
	if _, value, ok := strings.Cut(text, "="); ok && value == name || text == name {
		words := []string{"HOST", "ADDR", "SERVER", "NODE", "BROKER", "ENDPOINT"}
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(strings.ToUpper(key), w) })
	}
	for from := 0; ; {
		i := strings.Index(text[from:], name)
		if i < 0 {
			return false
		}
		before, after := text[:from+i], text[from+i+len(name):]
		from += i + len(name)
		starts := before == "" || strings.ContainsAny(before[len(before)-1:], "/@,= ;'\"([")
		port := startsWithPort(after)
		host := (strings.HasSuffix(before, "//") || strings.HasSuffix(before, "@")) && (after == "" || after[0] == '/')
		if starts && (port || host) {
			return true
		}
	}
}

// startsWithPort reports whether text starts with ":<port>". Single digits are ignored, since they are unlikely to be
// ports.
func startsWithPort(text string) bool {
	port, ok := strings.CutPrefix(text, ":")
	digits := len(port) - len(strings.TrimLeft(port, "0123456789"))
	return ok && (digits > 1 || strings.HasPrefix(port, "$"))
}
