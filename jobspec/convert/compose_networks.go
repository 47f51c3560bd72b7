package convert

import (
	"slices"
	"strings"
)

// readNetworks records a finding if any network has options, such as aliases. Networks without options need no
// conversion.
func (s *service) readNetworks(e entry) {
	if slices.ContainsFunc(e.value.entries, func(n entry) bool { return len(n.value.entries) > 0 }) {
		s.drop(e.line, "networks", "Cube does not support container networks", "")
	}
}

func (s *service) readNetworkMode(e entry) {
	if e.value.text != "bridge" {
		s.drop(e.line, "network_mode", bridgeOnly, `define each port with port "..." { ... }`)
	}
}

// readHosts parses a list or map of host:address or host=address entries.
func (s *service) readHosts(e entry) {
	add := func(host string) {
		s.task.ensure("config", e.line).item("extra_hosts", host, e.line).named(s.path + ".extra_hosts")
	}
	for _, item := range e.value.items {
		line := item.text
		if name, address, ok := strings.Cut(line, "="); ok && !strings.Contains(name, ":") {
			line = name + ":" + strings.Trim(address, "[]")
		}
		add(s.expand(line, item.line, false, 0).String())
	}
	for _, h := range e.value.entries {
		add(append(literal(h.key+":"), s.text(h.value, false)...).String())
	}
}
