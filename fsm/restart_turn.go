package fsm

import "cube/api"

// RestartTurn records which server was last allowed to restart. The record stays until the next turn replaces it,
// because only the leader can tell whether the server is back.
type RestartTurn struct {
	Server  string // Raft ID
	Boot    uint64 // identifies the process that is going to be restarted; see api.ServerProgress
	Index   uint64 // log entry that granted the turn
	Expires int64  // Unix nanoseconds
}

// GrantRestartTurn gives the turn to a server. It fails with CodeConflict unless After is the Index of the latest turn,
// so the leader can't grant two turns based on the same observation.
type GrantRestartTurn struct {
	Server string
	Boot   uint64
	After  uint64 `json:",omitempty"`
}

func (*GrantRestartTurn) kind() Kind { return kindGrantRestartTurn }

func (s *state) grantRestartTurn(b *GrantRestartTurn) Result {
	if b.After != s.trust.restartTurn.Index {
		return refused(s.index, api.Errorf(api.CodeConflict, "another server has just taken the turn to restart"))
	}
	s.trust.restartTurn = RestartTurn{Server: b.Server, Boot: b.Boot, Index: s.index,
		Expires: s.now + int64(api.RestartTurnTimeout)}
	return s.done()
}

// RestartTurn returns the latest turn, which may have ended. It is the zero value if there has never been one.
func (s *Snapshot) RestartTurn() RestartTurn { return s.trust.restartTurn }
