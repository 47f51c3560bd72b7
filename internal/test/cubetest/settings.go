package cubetest

import (
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
)

// Configure stores the cluster's settings without trying them, so a store or a webhook may be broken from the start.
// The agent must be the leader.
func (a *Agent) Configure(settings api.Settings) {
	a.t.Helper()
	s := a.current.Load().Server()
	key, err := s.Keyring.ClusterKey()
	if err == nil {
		err = settings.Complete(&api.Settings{Network: s.Replica.Snapshot().Settings().Network})
	}
	if err == nil {
		command := &fsm.SetSettings{Settings: *keyring.SealSettings(key, &settings)}
		_, err = s.Replica.Apply(command, replica.LoopOrigin("test"))
	}
	if err != nil {
		a.t.Fatal(err)
	}
}
