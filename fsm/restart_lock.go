package fsm

import "cube/api"

// RestartLock records which server last acquired the restart lock. The record is kept until the lock is granted again,
// because only the leader can tell whether the server has finished restarting.
type RestartLock struct {
	Server  string // Raft ID
	Boot    uint64 // identifies the process that is going to be restarted; see model.ServerProgress
	Index   uint64 // log entry that granted the lock
	Expires int64  // Unix nanoseconds
}

// GrantRestartLock grants the lock to a server. It fails with CodeConflict unless After matches the latest
// RestartLock.Index. This prevents the leader from granting the lock twice based on the same state.
type GrantRestartLock struct {
	Server string
	Boot   uint64
	After  uint64 `json:",omitempty"`
}

func (b *GrantRestartLock) apply(s *state, _ string) Result {
	if b.After != s.trust.restartLock.Index {
		return refused(s.index, api.Errorf(api.CodeConflict, "another server has just acquired the restart lock"))
	}
	s.trust.restartLock = RestartLock{Server: b.Server, Boot: b.Boot, Index: s.index,
		Expires: s.now + int64(api.RestartLockTimeout)}
	return s.done()
}

// RestartLock returns the latest lock, which may have expired or been released. It returns the zero value if no server
// has ever acquired the lock.
func (s *Snapshot) RestartLock() RestartLock { return s.trust.restartLock }
