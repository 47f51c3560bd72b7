package convert

import (
	"slices"
	"strings"

	"cube/api"
)

// handler converts one key of a service. shapes lists the accepted YAML types: s for scalar, l for list, m for map.
type handler struct {
	key, shapes string
	read        func(entry)
}

// handlers returns the handlers for all supported keys, in output order.
func (s *service) handlers() []handler {
	return []handler{
		{"build", "sm", func(entry) {}}, {"image", "s", func(entry) {}}, // see readImage
		{"profiles", "l", s.readProfiles},
		{"scale", "s", func(e entry) { s.readCount(e, "scale") }},
		{"entrypoint", "sl", s.readEntrypoint}, {"command", "sl", s.readCommand},
		{"user", "s", s.copy("user")}, {"working_dir", "s", s.copy("work_dir")},
		{"stop_signal", "s", s.readSignal}, {"stop_grace_period", "s", s.readGrace},
		{"environment", "lm", s.readEnvironment}, {"env_file", "sl", s.readEnvFile},
		{"secrets", "l", s.readSecrets},
		{"ports", "l", s.readPorts}, {"expose", "l", s.readExpose},
		{"cpus", "s", func(e entry) { s.writeCPU(e, "cpus") }},
		{"mem_limit", "s", func(e entry) { s.writeMemory(e, "mem_limit") }},
		{"mem_reservation", "s", s.readReservation}, {"memswap_limit", "s", s.readSwap}, {"gpus", "sl", s.readGPUs},
		{"restart", "s", s.readRestart}, {"deploy", "m", s.readDeploy}, {"healthcheck", "m", s.readHealth},
		{"platform", "s", s.readPlatform},
		{"hostname", "s", s.option("hostname")}, {"cap_drop", "sl", s.option("cap_drop")},
		{"runtime", "s", s.option("runtime")},
		{"tmpfs", "sl", s.option("tmpfs")},
		{"shm_size", "s", s.readShmSize}, {"ulimits", "m", s.readUlimits}, {"sysctls", "lm", s.readSysctls},
		{"read_only", "s", s.flag("read_only", "true")}, {"pull_policy", "s", s.readPull},
		{"extra_hosts", "lm", s.readHosts}, {"labels", "lm", s.readLabels}, {"logging", "m", s.readLogging},
		{"volumes", "l", s.readVolumes}, {"depends_on", "lm", s.readDependsOn},
		{"networks", "lm", s.readNetworks}, {"network_mode", "s", s.readNetworkMode},
		{"container_name", "s", s.readContainerName}, {"init", "s", s.readInit},
	}
}

// read converts the service.
func (s *service) read() {
	s.readImage()
	handlers := s.handlers()
	for _, h := range handlers {
		for _, e := range s.body.entries {
			switch {
			case e.key != h.key || e.value.isNull() && e.key != "command" && e.key != "entrypoint":
			case e.value.hasShape(h.shapes):
				h.read(e)
			default:
				s.drop(e.line, e.key, "must be "+expected(h.shapes), "")
			}
		}
	}
	for _, e := range s.body.entries {
		known := slices.ContainsFunc(handlers, func(h handler) bool { return h.key == e.key })
		switch advice, rejected := unsupported()[e.key]; {
		case known || strings.HasPrefix(e.key, "x-") || e.value.isNull():
		case rejected && !e.value.isDefault():
			s.drop(e.line, e.key, "", advice)
		case !rejected:
			s.drop(e.line, short(e.key), "unknown key", "")
		}
	}
	s.warnIfTraefik()
	s.markCommandVariables()
	if r := s.task.find("resources"); r == nil || r.find("memory") == nil {
		s.task.ensure("resources", s.task.origin).note("memory: the default limit is 512 MiB")
		s.unlimited = append(s.unlimited, s.task.label)
	}
}

// hasShape reports whether the value has one of the given types (see handler). Null matches any type.
func (t *tree) hasShape(shapes string) bool {
	switch {
	case t.isNull():
		return true
	case t.isList():
		return strings.Contains(shapes, "l")
	case t.isMap():
		return strings.Contains(shapes, "m")
	}
	return strings.Contains(shapes, "s")
}

func expected(shapes string) string {
	var list []string
	for _, shape := range shapes {
		list = append(list, map[rune]string{'s': "a single value", 'l': "a list", 'm': "a map"}[shape])
	}
	return strings.Join(list, " or ")
}

// isDefault reports whether the value is equivalent to leaving the key unset.
func (t *tree) isDefault() bool {
	return t.text == "false" && t.isScalar() || !t.isScalar() && len(t.items)+len(t.entries) == 0
}

// copy returns a function that copies a string to a task attribute.
func (s *service) copy(as string) func(entry) {
	return func(e entry) { s.task.attr(as, s.text(e.value, false).String(), e.line).named(s.path + "." + e.key) }
}

// option returns a function that copies a string, or a list of strings, to a driver option.
func (s *service) option(as string) func(entry) {
	return func(e entry) {
		if e.value.isList() && len(e.value.items) == 0 {
			return
		}
		config := s.task.ensure("config", e.line)
		if as == "hostname" {
			config.attr(as, s.text(e.value, false).String(), e.line).named(s.path + "." + e.key)
			return
		}
		texts := s.texts(e)
		if e.value.isScalar() {
			texts = []text{s.text(e.value, false)}
		}
		for _, t := range texts {
			config.item(as, t.String(), e.line).named(s.path + "." + e.key)
		}
	}
}

// flag returns a handler that enables a driver option if the key has the given value.
func (s *service) flag(as, when string) func(entry) {
	return func(e entry) {
		if v, ok := s.constant(e.value, s.path+"."+e.key); ok && v == when {
			s.task.ensure("config", e.line).attr(as, "true", e.line)
		}
	}
}

func (s *service) jobName() string {
	if job := s.draft.find("job"); job != nil {
		return job.label
	}
	return s.Name
}

// readProfiles converts a service with profiles. Compose starts such a service only if one of its profiles is selected.
func (s *service) readProfiles(e entry) {
	if len(e.value.items) > 0 {
		count := s.task.attr("count", "0", e.line)
		s.annotate(count, e.line, "profiles", "services with profiles are not started by default",
			`set "count", or use 'cube task scale'`)
	}
}

func (s *service) readCount(e entry, key string) {
	if s.task.text("count") == "0" { // set by readProfiles
		return
	}
	if n, ok := s.number(e.value, s.path+"."+key); ok && n != "1" && !s.kind.EveryNode() {
		s.task.attr("count", n, e.line).named(s.path + "." + key)
	}
}

func (s *service) readInit(e entry) {
	if v, ok := s.constant(e.value, s.path+".init"); ok {
		s.task.ensure("config", e.line).attr("init", v, e.line)
	}
}

func (s *service) readSignal(e entry) {
	v, ok := s.constant(e.value, s.path+".stop_signal")
	if !ok {
		return
	}
	v = "SIG" + strings.TrimPrefix(strings.ToUpper(v), "SIG")
	if !slices.Contains(api.KillSignals(), v) {
		s.drop(e.line, "stop_signal", "unsupported signal "+short(v),
			"use one of "+strings.Join(api.KillSignals(), ", "))
	} else {
		s.task.attr("kill_signal", quote(v), e.line)
	}
}

func (s *service) readGrace(e entry) {
	if d, ok := s.duration(e.value, "stop_grace_period"); ok {
		s.task.attr("kill_timeout", d, e.line).named(s.path + ".stop_grace_period")
	}
}

func (s *service) readPull(e entry) {
	switch v, ok := s.constant(e.value, s.path+".pull_policy"); {
	case !ok || v == "missing" || v == "if_not_present":
	case v == "always":
		s.task.ensure("config", e.line).attr("force_pull", "true", e.line)
	default:
		s.drop(e.line, "pull_policy", "Cube looks up the tag whenever you run the file", "")
	}
}

// readLabels copies labels to the container, because other programs look for them there.
func (s *service) readLabels(e entry) {
	var labels []pair
	for _, l := range s.labelsAndRoutes(e, "labels") {
		if strings.HasPrefix(l.key, "cube.") {
			s.drop(l.line, "labels."+short(l.key), "labels that start with cube. are reserved", "")
			continue
		}
		labels = append(labels, l)
	}
	if len(labels) > 0 {
		s.task.ensure("config", e.line).pairs("labels", labels, e.line)
	}
}

// labels parses either a map or a list of name=value pairs.
func (s *service) labels(e entry) []pair {
	var out []pair
	for _, item := range e.value.items {
		if name, value, _ := strings.Cut(item.text, "="); item.isScalar() {
			name = s.freeze(name, item.line, s.path+"."+e.key)
			out = append(out, pair{name, s.expand(value, item.line, false, 0).String(), item.line})
		}
	}
	for _, l := range e.value.entries {
		switch {
		case l.value.isScalar():
			out = append(out, pair{l.key, s.text(l.value, false).String(), l.line})
		case l.value.isNull():
			out = append(out, pair{l.key, `""`, l.line})
		}
	}
	return out
}

func (s *service) readLogging(e entry) {
	if driver := e.value.get("driver").scalar(); driver != "" && driver != "json-file" && driver != "local" {
		s.drop(e.line, "logging", "Cube stores logs on the node",
			"read them with 'cube task logs', or collect them on the node")
		return
	}
	for _, o := range e.value.get("options").pairsOf() {
		path := s.path + ".logging.options." + o.key
		switch o.key {
		case "max-size":
			if v, ok := s.constant(o.value, path); ok {
				s.task.ensure("config", o.line).attr("log_max_size", quote(binarySize(v)), o.line).named(path)
			}
		case "max-file":
			if n, ok := s.number(o.value, path); ok {
				s.task.ensure("config", o.line).attr("log_max_files", n, o.line).named(path)
			}
		default:
			s.drop(o.line, "logging.options."+short(o.key), "", "")
		}
	}
}

func (s *service) readContainerName(e entry) {
	if e.value.text != s.name {
		s.drop(e.line, "container_name", "Cube generates container names automatically",
			"instances are named "+s.task.label+"[0] and so on")
	}
}
