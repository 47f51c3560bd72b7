package convert

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"cube/api"
)

// findHostNames looks for service names that are used as hostnames. Unlike Compose, Cube only forwards declared ports
// and has no aliases, so the application could fail to connect even after a seemingly clean conversion.
func (s *service) findHostNames() {
	check := func(key string, t *tree) {
		text := t.text
		if resolved, ok := s.resolved(text); ok {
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
	for _, name := range slices.Sorted(maps.Keys(s.fileEnv)) {
		for _, other := range s.services {
			if other != s { // Services often share one file, and then each finds its own address in it.
				s.findHostName(s.body.get("env_file").line, "env_file."+name, s.fileEnv[name], other)
			}
		}
	}
}

// ensureReachable gives a port to a service that others depend on, or says that it needs one. Its address may only be
// in a program's code or configuration.
func (s *service) ensureReachable() {
	if len(s.services) == 1 || s.kind != api.JobService {
		return
	}
	needed := slices.ContainsFunc(s.services, func(o *service) bool {
		on := o.body.get("depends_on")
		names := func(t *tree) bool { return t.text == s.name }
		return on.get(s.name) != nil || slices.ContainsFunc(on.itemsOf(), names)
	})
	if needed && !s.addressed {
		s.declarePort(s.defaultPort(), s.task.origin)
	}
	if len(s.ports) == 0 && (needed || s.defaultPort() != 0) {
		s.compose.annotate(s.task, s.task.origin, s.path, s.task.label+" has no ports, so other tasks can't reach it",
			"if it accepts connections, add a port block")
	}
}

// findHostName checks whether the text uses one of the other service's names as a hostname. If so, it declares the port
// on that service. It records a finding if the name still won't work. The two services may be the same.
func (s *service) findHostName(line int, key, text string, other *service) {
	variable := key
	if other == s {
		variable = "" // A service's own name in HOSTNAME or NODE_NAME is just a label.
	}
	names := other.hostNames()
	i := slices.IndexFunc(names, func(name string) bool { return containsHost(variable, text, name) })
	if i < 0 {
		return
	}
	report := func(why, advice string) { s.annotate(s.converted(key), line, short(key), why, advice) }
	name, inCube := names[i], other.task.label
	if other.job != s.job {
		inCube = api.ServiceName(other.job, other.task.label) + "." + api.Zone
	}
	if other == s {
		report("a task can't listen on its own name, and only reaches itself by name once it is healthy",
			"use localhost or 0.0.0.0, or "+inCube+" if the address is for other tasks")
		return
	}
	if name != inCube {
		report("the name "+short(name)+" does not resolve in this task", "use "+inCube)
	}
	other.addressed = true
	other.declarePort(cmp.Or(portAfter(text, name), other.defaultPort()), line)
	if len(other.ports) == 0 {
		report(other.task.label+" has no ports, so other tasks can't reach it", "add a port block to "+other.task.label)
	}
}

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

// declarePort adds the given container port, unless it is already declared or unknown (0).
func (s *service) declarePort(to, line int) {
	if to == 0 || slices.ContainsFunc(s.ports, func(p port) bool { return p.to == to }) {
		return
	}
	s.portIndex(to, line)
	s.compose.warn(s.task.origin, s.path,
		"port "+strconv.Itoa(to)+" is declared so that other tasks can connect to it",
		"check that the program listens on it")
}

// portAfter returns the port that follows the given hostname in text, or the port implied by the URL. It returns 0 if
// there is neither.
func portAfter(text, name string) int {
	for _, m := range regexp.MustCompile(`([\w.-]+):(\d+)`).FindAllStringSubmatch(text, -1) {
		if port, err := strconv.ParseUint(m[2], 10, 16); m[1] == name && err == nil {
			return int(port)
		}
	}
	switch {
	case strings.Contains(text+"/", "http://"+name+"/"):
		return 80
	case strings.Contains(text+"/", "https://"+name+"/"):
		return 443
	}
	return 0
}

// defaultPort returns the default client port if the service uses a well-known image, or 0 otherwise.
func (s *service) defaultPort() int {
	image, _ := s.resolved(s.body.get("image").scalar())
	image, _, _ = strings.Cut(image, "@")
	name, tag, _ := strings.Cut(path.Base(image), ":")
	if slices.Contains(strings.Split(tag, "-"), "fpm") { // PHP images have such a variant.
		return 9000
	}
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
