package convert

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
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

// findHostName records a finding if the text uses one of the other service's names as a hostname. The two services may
// be the same.
func (s *service) findHostName(line int, key, text string, other *service) {
	for _, name := range other.hostNames() {
		var advice string
		switch {
		case other != s && containsHost(key, text, name):
			advice = other.offerAddress(cmp.Or(portAfter(text, name), other.defaultPort()), line)
			// Suggest pinning both tasks to the same node, unless one of them runs on every node.
			if !s.kind.EveryNode() && !other.kind.EveryNode() {
				s.task.preamble, other.task.preamble = sameNodeConstraint, sameNodeConstraint
			}
		case other == s && containsHost("", text, name):
			advice = "use localhost, or ${node.address} if other tasks need to connect"
		default:
			continue
		}
		s.annotate(s.converted(key), line, short(key), "Cube does not resolve the service name "+short(name), advice)
		return
	}
}

// sameNodeConstraint is commented out because only the user knows the name of the node.
const sameNodeConstraint = `# ${node.address} only reaches tasks on the same node. If you have several nodes,
# uncomment this constraint in every task that has it, and enter the same node name.
# constraint {
#   attribute = "node.name"
#   value     = "NODE"
# }

`

// converted returns the task file node generated from a key such as environment.DB_HOST, or the closest enclosing node.
func (s *service) converted(key string) *node {
	section, name, _ := strings.Cut(key, ".")
	n := s.task
	for _, step := range map[string][]string{
		"environment": {"env", name}, "command": {"args"}, "entrypoint": {"config", "entrypoint"},
		"healthcheck": {"check"},
	}[section] {
		n = cmp.Or(n.find(step), n)
	}
	return n
}

// offerAddress returns advice on how other tasks can connect to the given container port, which is 0 if unknown. If
// possible, it first publishes that port on a static host port.
func (s *service) offerAddress(to, line int) string {
	where := " if both tasks run on the same node; otherwise, use the address of the node that runs " + s.task.label
	i := slices.IndexFunc(s.ports, func(p port) bool { return p.to == to && p.static != "" })
	if i < 0 {
		if to == 0 || s.task.find("count") != nil {
			// Don't add a static port to a replicated task, because each instance would then need its own node.
			return "give " + s.task.label + " a static port and use ${node.address}" + where
		}
		i = s.portIndex(to, line)
		p := &s.ports[i]
		p.static = s.freeStaticPort(to)
		p.note = "port " + p.static + " is published on the node so that other tasks can connect to it"
		s.compose.warn(s.task.origin, s.path, p.note, "use a firewall to restrict access")
	}
	return "use port " + s.ports[i].static + " at ${node.address}" + where
}

// freeStaticPort returns the preferred port if it is free and outside the dynamic port range. Otherwise, it picks a
// different port.
func (c *compose) freeStaticPort(preferred int) string {
	taken := map[string]bool{}
	for _, s := range c.services {
		for _, p := range s.ports {
			taken[p.static] = true
			taken[p.byDefault] = true
		}
	}
	n := preferred
	for next := 10000 + preferred%10000; isDynamic(n) || taken[strconv.Itoa(n)]; next++ {
		n = next
	}
	return strconv.Itoa(n)
}

// portAfter returns the port number that follows the given hostname in text, or 0 if there is none.
func portAfter(text, name string) int {
	for _, m := range regexp.MustCompile(`([\w.-]+):(\d+)`).FindAllStringSubmatch(text, -1) {
		if port, err := strconv.ParseUint(m[2], 10, 16); m[1] == name && err == nil {
			return int(port)
		}
	}
	return 0
}

// defaultPort returns the default client port if the service uses a well-known image, or 0 otherwise.
func (s *service) defaultPort() int {
	name, _, _ := strings.Cut(path.Base(s.task.text("image")), ":")
	return map[string]int{
		"postgres": 5432, "mysql": 3306, "mariadb": 3306, "redis": 6379, "valkey": 6379, "mongo": 27017,
		"rabbitmq": 5672, "memcached": 11211,
	}[name]
}

// hostNames returns the hostnames at which other containers can reach the service under Compose.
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
