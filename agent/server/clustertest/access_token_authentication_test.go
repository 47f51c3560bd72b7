package clustertest

import (
	"testing"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestUseTokenRenewsLogin(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1", cubetest.Dev))
		token := func(kind api.TokenKind, id string) fsm.StoredToken {
			return fsm.StoredToken{Hash: id, Token: api.Token{ID: id, Kind: kind, Name: "alice", CreatedAt: time.Now(),
				Expires: time.Now().Add(time.Hour)}}
		}
		invitation := token(api.TokenInvitation, "a")
		login := token(api.TokenLogin, "b")
		for _, command := range []*fsm.IssueToken{{Token: invitation}, {Token: login, Invitation: invitation.ID}} {
			if _, err := m.Replica.Apply(command, replica.Origin{}); err != nil {
				t.Fatal(err)
			}
		}
		use := func() uint64 {
			if err := m.Access.UseToken(login.ID); err != nil {
				t.Fatal(err)
			}
			return m.Snapshot().TableIndex(fsm.WatchKey{Table: fsm.TableTokens})
		}
		if first := use(); use() != first {
			t.Error("the login was renewed twice")
		}
		if _, valid := m.Snapshot().Token(login.ID, time.Now().Add(api.LoginLifetime-time.Hour)); !valid {
			t.Error("the login was not renewed")
		}
	})
}
