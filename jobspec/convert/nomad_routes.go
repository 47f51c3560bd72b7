package convert

import (
	"cmp"
	"strings"
)

// readTags turns a service's Traefik tags into routes. port is the label of the service's port.
func (t *nomadTask) readTags(r *reader, port string) {
	a := r.attr("tags")
	if a == nil {
		return
	}
	line, what := a.NameRange.Start.Line, r.path+".tags"
	tags, ok := plainTexts(a.Expr)
	if !ok {
		r.drop(line, what, "only constant tags can be converted to routes", "")
	}
	portOf := func(number string, line int) string {
		if label := t.portOf(cmp.Or(number, port), line); label != "" {
			return quote(portName(label))
		}
		return ""
	}
	settings := traefik{}
	for _, tag := range tags {
		key, value, _ := strings.Cut(tag, "=")
		settings.add(key, value, line)
		if strings.HasPrefix(tag, "urlprefix-") {
			r.drop(line, what, "Fabio tags are not supported", "add a route block")
		}
	}
	t.writeRoutes(t.out, settings, what, portOf)
}
