package server

import (
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/memnet"
)

func TestUseTokenRenewsLogin(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := leaderOf(newCluster(t).start(1, "s1", t.TempDir(), func(cfg *Config) { cfg.Dev = true }))
		invitation := m.newToken(api.TokenInvitation, "alice", "a", time.Hour, api.WriteMeta{})
		login := m.newToken(api.TokenLogin, "alice", "b", time.Hour, api.WriteMeta{})
		for _, command := range []*fsm.IssueToken{{Token: invitation}, {Token: login, Invitation: invitation.ID}} {
			if _, err := m.proposer.apply(command, origin{}); err != nil {
				t.Fatal(err)
			}
		}
		use := func() uint64 {
			if err := m.UseToken(login.ID); err != nil {
				t.Fatal(err)
			}
			return m.machine.Snapshot().TableIndex(fsm.WatchKey{Table: fsm.TableTokens})
		}
		if first := use(); use() != first {
			t.Error("the login was renewed twice")
		}
		if _, valid := m.machine.Snapshot().Token(login.ID, time.Now().Add(api.LoginLifetime-time.Hour)); !valid {
			t.Error("the login was not renewed")
		}
	})
}
