package clustertest

import (
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func inviteAlice(m *cubetest.Server, role api.AccessRole) *api.IssuedToken {
	t := m.T
	t.Helper()
	invitation, err := m.Access.InviteUser(cubetest.AsOwner(), api.TokenRequest{Name: "alice", Role: role},
		api.WriteMeta{})
	if err != nil {
		t.Fatal(err)
	}
	return invitation
}

func logIn(m *cubetest.Server, invitation *api.IssuedToken) *api.IssuedToken {
	t := m.T
	t.Helper()
	login, err := m.Access.Login(api.WithCaller(t.Context(), api.Caller{TokenID: invitation.ID}), api.WriteMeta{})
	if err != nil {
		t.Fatal(err)
	}
	return login
}

func TestAttackLoginAfterLastRole(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		const revoke = "POST /v1/access/grants/revoke"
		root := m.As("root")
		login := logIn(m, inviteAlice(m, api.RoleViewer))
		admin := inviteAlice(m, api.RoleAdmin)
		if len(admin.Existing) != 1 || admin.Existing[0].ID != login.ID {
			t.Errorf("existing logins: %+v", admin.Existing)
		}
		root.Expect(200, admin.ID, revoke, api.RevokeRequest{Who: "alice", Role: api.RoleAdmin})
		spare := inviteAlice(m, "")
		root.Expect(200, login.ID, revoke, api.RevokeRequest{Who: "alice"})
		if m.Access.TokenValid(login.ID) || m.Access.TokenValid(spare.ID) {
			t.Error("a token has outlived the last role")
		}

		login = logIn(m, inviteAlice(m, api.RoleViewer))
		root.Expect(200, "", "POST /v1/access/grants",
			api.GrantRequest{Who: "alice", Role: api.RoleViewer, For: time.Second})
		time.Sleep(2 * time.Second)
		admin = inviteAlice(m, api.RoleAdmin)
		if m.Access.TokenValid(login.ID) || len(admin.Revoked) != 1 {
			t.Errorf("the old login was not revoked: %+v", admin)
		}
	})
}

func TestAttackRoleOfUnusedInvitation(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		root := m.As("root")
		inviteAlice(m, api.RoleAdmin)
		root.Expect(200, "", "POST /v1/access/tokens/alice/revoke", "")
		root.Expect(200, "", "POST /v1/access/invitations",
			api.TokenRequest{Name: "alice", Role: api.RoleOperator, For: time.Second})
		time.Sleep(2 * time.Second)
		if got := logIn(m, inviteAlice(m, api.RoleViewer)).Grants; len(got) != 1 || got[0].Role != api.RoleViewer {
			t.Errorf("got %+v, want only viewer", got)
		}
	})
}

func TestGrantRequiresExistingToken(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		root, grant := m.As("root"), api.GrantRequest{Who: "token:ci", Role: api.RoleAdmin}
		root.Expect(404, "cube token list", "POST /v1/access/grants", grant)
		root.Expect(200, "", "POST /v1/access/tokens", api.TokenRequest{Name: "ci", Role: api.RoleCI})
		root.Expect(200, "", "POST /v1/access/grants", grant)
	})
}
