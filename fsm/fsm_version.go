package fsm

import "cube/api"

// LatestVersion is the latest FSM version that this binary supports. The FSM version identifies the behavior of the
// state machine. Servers running different releases must apply each entry identically, so new behavior is gated on the
// FSM version stored in the state. The leader raises it (see RaiseFSMVersion) once all servers support a newer one.
const LatestVersion uint16 = 1

// RaiseFSMVersion raises the FSM version stored in the state. The initial version is 0.
type RaiseFSMVersion struct{ Version uint16 }

func (b *RaiseFSMVersion) apply(s *state, _ string) Result {
	if b.Version < s.fsmVersion {
		return refused(s.index, api.Errorf(api.CodeInvalid, "cannot downgrade FSM version from %d to %d",
			s.fsmVersion, b.Version))
	}
	if b.Version > LatestVersion {
		// Decode already rejects such log entries, but check again in case the caller bypassed it.
		return refused(s.index, api.Errorf(api.CodeIncompatible,
			"FSM version %d is not supported: this version of Cube supports up to %d",
			b.Version, LatestVersion))
	}
	s.fsmVersion = b.Version
	return s.done()
}
