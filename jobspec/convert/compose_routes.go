package convert

import (
	"path"
	"slices"
	"strconv"
	"strings"
)

// labelsAndRoutes turns Traefik labels into routes, and returns the labels that are still needed.
func (s *service) labelsAndRoutes(e entry, key string) []pair {
	t := traefik{}
	add := func(name, value string, line int) {
		if resolved, ok := s.resolved(value, 0); ok {
			value = resolved
		}
		t.add(name, value, line)
	}
	for _, item := range e.value.items {
		name, value, _ := strings.Cut(item.text, "=")
		add(name, value, item.line)
	}
	for _, l := range e.value.entries {
		add(l.key, l.value.text, l.line)
	}
	converted := s.writeRoutes(s.task, t, s.path+"."+key, s.routePort)
	return slices.DeleteFunc(s.labels(e), func(l pair) bool {
		return converted && strings.HasPrefix(l.key, "traefik.")
	})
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
