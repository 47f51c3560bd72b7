package fsm

import "cube/api"

// RulesVersion is the newest version of the state machine's behavior that this binary supports. Servers running
// different releases must apply an entry in the same way. Therefore, new behavior only takes effect once the state's
// version is raised. The leader does this (see RaiseRules) when all servers support the new version.
const RulesVersion uint16 = 1

// RaiseRules raises the version of the rules in the state. A new state has version 0.
type RaiseRules struct{ Version uint16 }

func (*RaiseRules) kind() Kind { return kindRaiseRules }

func (s *state) raiseRules(b *RaiseRules) Result {
	if b.Version < s.rules {
		return refused(s.index, api.Errorf(api.CodeInvalid, "cannot downgrade rules version from %d to %d",
			s.rules, b.Version))
	}
	if b.Version > RulesVersion { // Decode already rejects such log entries; this protects direct callers
		return refused(s.index, api.Errorf(api.CodeIncompatible,
			"rules version %d is not supported: this version of Cube supports up to %d",
			b.Version, RulesVersion))
	}
	s.rules = b.Version
	return s.done()
}
