package convert

import (
	"strings"

	"cube/api"
)

// readPlacement converts Swarm's placement settings.
func (s *service) readPlacement(e entry) {
	for _, p := range e.value.entries {
		key := "deploy.placement." + short(p.key)
		switch p.key {
		case "constraints":
			for _, c := range p.value.items {
				s.readConstraint(c, key)
			}
		case "preferences":
			for _, preference := range p.value.items {
				name := preference.get("spread").scalar()
				if attribute, ok := swarmAttribute(name); ok {
					s.task.block("spread", "", preference.line).attr("attribute", quote(attribute), preference.line)
				} else {
					s.drop(preference.line, key, "unknown node attribute "+short(name), "")
				}
			}
		case "max_replicas_per_node":
			if v, _ := s.constant(p.value, s.path+"."+key); v == "1" {
				s.task.block("constraint", "", p.line).attr("distinct_hosts", "true", p.line)
			} else {
				s.drop(p.line, key, "per-node limits other than 1 are not supported", "")
			}
		default:
			s.drop(p.line, key, "unknown key", "")
		}
	}
}

func (s *service) readConstraint(t *tree, key string) {
	v, ok := s.constant(t, s.path+"."+key)
	if !ok {
		return
	}
	operator := api.OpEqual
	name, value, found := strings.Cut(v, "==")
	if !found {
		operator = api.OpNotEqual
		name, value, found = strings.Cut(v, "!=")
	}
	attribute, known := swarmAttribute(strings.TrimSpace(name))
	if !found || !known {
		s.drop(t.line, key, "unsupported constraint: "+short(v),
			"add labels to the meta block of each node's configuration")
		return
	}
	b := s.task.block("constraint", "", t.line).named(s.path + "." + key)
	b.attr("attribute", quote(attribute), t.line)
	if operator != api.OpEqual {
		b.attr("operator", quote(operator), t.line)
	}
	b.attr("value", quote(strings.TrimSpace(value)), t.line)
	if strings.HasPrefix(attribute, "meta.") {
		s.warn(t.line, key, "the node label becomes "+attribute,
			"add it to the meta block of each node's configuration")
	}
}

// swarmAttribute returns the Cube equivalent of the given Swarm node attribute.
func swarmAttribute(name string) (string, bool) {
	for _, prefix := range []string{"node.labels.", "engine.labels."} {
		if label, ok := strings.CutPrefix(name, prefix); ok && label != "" {
			return "meta." + label, true
		}
	}
	attribute, ok := map[string]string{
		"node.hostname": "node.name", "node.id": "node.id", "node.platform.arch": "attr.cpu.arch",
		"node.platform.os": "attr.kernel.name",
	}[name]
	return attribute, ok
}

// readPlatform converts an architecture to a constraint.
func (s *service) readPlatform(e entry) {
	if v, ok := s.resolved(e.value.text); ok && v == "" {
		return
	}
	v, ok := s.constant(e.value, s.path+".platform")
	if !ok {
		return
	}
	parts := strings.Split(v, "/")
	if parts[0] != "linux" || len(parts) < 2 {
		s.drop(e.line, "platform", "must be a Linux platform, got "+short(v), "")
		return
	}
	b := s.task.block("constraint", "", e.line)
	b.attr("attribute", `"attr.cpu.arch"`, e.line)
	b.attr("value", quote(parts[1]), e.line)
}
