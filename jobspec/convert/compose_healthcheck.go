package convert

import (
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/jobspec/shell"
)

// readHealth converts a health check. A simple curl or wget request to localhost becomes an HTTP check, and anything
// else becomes an exec check.
func (s *service) readHealth(e entry) {
	if e.value.get("disable").scalar() == "true" {
		return
	}
	test := e.value.get("test")
	if test == nil {
		s.drop(e.line, "healthcheck", "Cube ignores health checks defined in the image", "add a check block")
		return
	}
	line, script, ok := s.healthCommand(test)
	if !ok {
		return
	}
	check := (&node{}).block("check", "health", e.line).named(s.path + ".healthcheck")
	command := line
	if script != "" {
		command, _, _ = shell.Split(script)
	}
	if p, clear := readProbe(command); clear {
		check.attr("type", `"http"`, e.line)
		// Ports don't have labels yet, so store the index for now. writePorts replaces it with the label.
		check.attr("port", strconv.Itoa(s.portIndex(p.port, e.line)), e.line)
		p.write(check, e.line)
		s.warn(e.line, "healthcheck", "the request now comes from outside the container",
			"make sure that the program doesn't only listen on localhost")
	} else {
		check.attr("type", `"exec"`, e.line)
		if script != "" {
			line = []string{"/bin/sh", "-c", script}
		}
		for _, word := range line {
			check.item("command", s.expand(word, test.line, false, 0).String(), e.line)
		}
	}
	s.readHealthTiming(check, e)
	s.task.children = append(s.task.children, check)
}

// healthCommand reads a health check's test field, which is either a command line or a list starting with CMD,
// CMD-SHELL or NONE.
func (s *service) healthCommand(test *tree) (line []string, script string, ok bool) {
	if test.isScalar() {
		return nil, test.text, true
	}
	for _, item := range test.items {
		line = append(line, item.text)
	}
	switch {
	case len(line) == 0 || line[0] == "NONE":
		return nil, "", false
	case line[0] == "CMD-SHELL" && len(line) == 2:
		return nil, line[1], true
	case line[0] == "CMD" && len(line) > 1:
		return line[1:], "", true
	}
	s.drop(test.line, "healthcheck.test", "must be a list that starts with CMD or CMD-SHELL", "")
	return nil, "", false
}

func (s *service) readHealthTiming(check *node, e entry) {
	interval := api.DefaultCheckInterval
	for _, h := range e.value.entries {
		key := "healthcheck." + short(h.key)
		switch h.key {
		case "test", "disable", "timeout": // The timeout is converted after the loop, once the interval is known.
		case "interval", "start_period":
			if d, ok := s.duration(h.value, key); ok {
				check.attr(h.key, d, h.line).named(s.path + "." + key)
			}
		case "retries":
			if n, ok := s.number(h.value, s.path+"."+key); ok {
				check.attr("failures_before_critical", n, h.line).named(s.path + "." + key)
			}
		case "start_interval":
			s.drop(h.line, key, "Cube runs checks every second during startup", "")
		default:
			s.drop(h.line, key, "unknown key", "")
		}
	}
	t := e.value.get("timeout")
	if t == nil {
		return
	}
	d, ok := s.duration(t, "healthcheck.timeout")
	if !ok {
		return
	}
	if given, err := time.ParseDuration(check.text("interval")); err == nil {
		interval = given
	}
	if timeout, _ := time.ParseDuration(strings.Trim(d, `"`)); timeout > interval {
		s.warn(t.line, "healthcheck.timeout", "reduced to the check interval of "+brief.Duration(interval), "")
		d = quote(brief.Duration(interval))
	}
	check.attr("timeout", d, t.line)
}
