package fsm

import "cube/api"

// RulesVersion is the latest version of the state machine rules supported by this binary. Servers running different
// releases must apply each entry identically, so new behavior is gated on the rules version stored in the state. The
// leader raises that version (see RaiseRules) once all servers support the new rules.
const RulesVersion uint16 = 1

// RaiseRules raises the rules version stored in the state. The initial version is 0.
type RaiseRules struct{ Version uint16 }

func (*RaiseRules) kind() Kind { return kindRaiseRules }

func (s *state) raiseRules(b *RaiseRules) Result {
	if b.Version < s.rules {
		return refused(s.index, api.Errorf(api.CodeInvalid, "cannot downgrade rules version from %d to %d",
			s.rules, b.Version))
	}
	if b.Version > RulesVersion {
		// Decode already rejects such log entries, but check again in case the caller bypassed it.
		return refused(s.index, api.Errorf(api.CodeIncompatible,
			"rules version %d is not supported: this version of Cube supports up to %d",
			b.Version, RulesVersion))
	}
	s.rules = b.Version
	return s.done()
}
