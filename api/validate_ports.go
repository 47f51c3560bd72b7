package api

import (
	"fmt"
	"strings"
)

func (t *Task) validatePorts() error {
	if len(t.Ports) > MaxNameLength {
		return tooMany("", "ports", MaxNameLength, len(t.Ports))
	}
	taken := map[int]string{}
	for i, p := range t.Ports {
		if err := CheckName(strings.ReplaceAll(strings.ToLower(p.Label), "_", "-")); err != nil {
			return errorAt(fmt.Sprintf("port %q", p.Label), "port label %.80q %w", p.Label, err)
		}
		if i > 0 && t.Ports[i-1].Label == p.Label {
			return errorAt(fmt.Sprintf("port %q", p.Label), "port %q is defined twice", p.Label)
		}
		if err := p.validate(); err != nil {
			return in(fmt.Sprintf("port %q", p.Label), err)
		}
		if other, ok := taken[p.Static]; ok && p.Static != 0 {
			return in(fmt.Sprintf("port %q", p.Label),
				errorAt("static", "static port %d is already used by port %q", p.Static, other))
		}
		taken[p.Static] = p.Label
	}
	return nil
}

func (p Port) validate() error {
	switch {
	case p.Static < 0 || p.Static > 65535:
		return outOfRange("static", 1, 65535, p.Static)
	case p.To < 0 || p.To > 65535:
		return outOfRange("to", 1, 65535, p.To)
	case p.Static >= MinDynamicPort && p.Static <= MaxDynamicPort:
		return errorAt("static",
			"static port %d is in the dynamic port range (%d to %d): choose another port, or remove static",
			p.Static, MinDynamicPort, MaxDynamicPort)
	}
	return nil
}
